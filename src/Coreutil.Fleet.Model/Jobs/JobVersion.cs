using System.Collections.Immutable;

namespace Coreutil.Fleet.Jobs;

/// <summary>The unit file of a job, by its hash.</summary>
/// <param name="Exceptions">The hashes of machines that run another file. A deployment changes a global unit on one machine after the other.</param>
public sealed record JobVersion(string Hash, ImmutableSortedDictionary<string, string> Exceptions)
{
    public static ImmutableSortedDictionary<string, string> NoExceptions { get; } = ImmutableSortedDictionary.Create<string, string>(StringComparer.Ordinal);

    public IEnumerable<string> Hashes => Exceptions.Values.Prepend(Hash);

    public static JobVersion Of(string hash) => new(hash, NoExceptions);

    public string On(string machineId) => Exceptions.GetValueOrDefault(machineId, Hash);

    public JobVersion With(string machineId, string hash) =>
        this with { Exceptions = hash == Hash ? Exceptions.Remove(machineId) : Exceptions.SetItem(machineId, hash) };

    public bool Equals(JobVersion? other) => Hash == other?.Hash && Exceptions.SequenceEqual(other.Exceptions);

    public override int GetHashCode() => HashCode.Combine(Hash, Exceptions.Count);
}
