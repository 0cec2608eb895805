using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Admission.Proposals;

/// <summary>A directory, a volume or a key to which a unit writes, whether the unit is sticky or not.</summary>
/// <param name="Data">Null for a key.</param>
internal sealed record DataClaim(string Setting, string Path, DataPlace? Data)
{
    public const string Volume = "Volume";
    public const string Key = "Announce";

    /// <summary>The same for all settings that can name it.</summary>
    public string Place { get; } = Data?.Key ?? Path;

    /// <summary>The same for claims that can overlap.</summary>
    public string Root => Data?.Root ?? Path;

    /// <summary>True for a state directory or a named volume. A path of the machine may be a socket or a network file system.</summary>
    public bool IsStateDirectoryOrVolume => Data?.Kind is DataKind.StateDirectory or DataKind.Volume;

    public static IEnumerable<DataClaim> Of(Job job)
    {
        var claims = job.Requirements.Data.Where(data => data.IsWritable).Select(one => new DataClaim(one.Setting, one.Value, one.Place));
        return job.Requirements.Service.Key is { } key ? claims.Append(new(Key, key, Data: null)) : claims;
    }

    public static IEnumerable<DataClaim> DataOf(Job job) => Of(job).Where(claim => claim.IsDataOf(job));

    /// <summary>Any lasting path counts for a strict unit. One on a network file system has <c>Sticky=false</c>.</summary>
    public bool IsDataOf(Job job) => IsStateDirectoryOrVolume || (job.Requirements.IsStrict && Data is { IsLasting: true });

    public bool Overlaps(DataClaim other) => Place == other.Place || (other.Data is not null && Data?.Overlaps(other.Data) == true);

    /// <summary>True if the data must have no second writer: it is a named volume, or one of its two users is strict.</summary>
    public bool ForbidsSecondWriter(Job one, Job other) =>
        Data?.Kind == DataKind.Volume || one.Requirements.IsStrict || other.Requirements.IsStrict;

    public override string ToString() => $"{Setting}={Path}";
}
