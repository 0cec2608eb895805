namespace Coreutil.Fleet.Registry.Watching;

/// <summary>
/// Tracks the remaining lifetime of each machine's object. A healthy machine renews its object after half of its TTL. A machine that did not may have vanished,
/// long before its object expires.
/// </summary>
internal sealed class Heartbeats(TimeProvider time)
{
    private const string Category = "machines/";
    private const string Leaf = "/object";

    // Slightly earlier than half of the TTL. If machines vanish together, the last of them has half of its TTL left when the first object expires.
    private const double DueAt = 0.55;
    private readonly Dictionary<string, Beat> _beats = new(StringComparer.Ordinal);
    private long _count;

    // The last heartbeat of the machine that vanished last.
    private Beat _lost;

    /// <param name="name">Any key, relative to the registry's root.</param>
    /// <param name="ttl">The TTL of the new write. Zero if it is unknown, because events of etcd 3 do not contain it.</param>
    public void OnWritten(string name, TimeSpan ttl)
    {
        if (MachineOf(name) is { } machineId)
        {
            TimeSpan? whole = ttl > TimeSpan.Zero ? ttl : null;
            _count++;
            _beats[machineId] = new(time.GetTimestamp(), whole, whole, _count, _beats.TryGetValue(machineId, out var before) ? before.Number : _count);
        }
    }

    /// <param name="name">Any key, relative to the registry's root.</param>
    /// <param name="left">The remaining TTL. Zero if it is unknown. The machine is then due until its next heartbeat.</param>
    public void OnListed(string name, TimeSpan left)
    {
        if (MachineOf(name) is { } machineId)
        {
            _beats[machineId] = new(time.GetTimestamp(), left, null);
        }
    }

    public void OnRemoved(string name)
    {
        if (MachineOf(name) is { } machineId && _beats.Remove(machineId, out var last))
        {
            _lost = last;
        }
    }

    public void Clear()
    {
        _beats.Clear();
        _lost = default;
    }

    /// <inheritdoc cref="IRegistry.MachinesDue"/>
    public HashSet<string> Due(IEnumerable<string> machineIds, TimeSpan agentTtl) =>
        [.. machineIds.Where(id => !_beats.TryGetValue(id, out var beat) || IsOld(beat, agentTtl) || MayBeLostToo(beat))];

    private bool IsOld(Beat beat, TimeSpan agentTtl) => (beat.Left ?? agentTtl) - time.GetElapsedTime(beat.Stamp) < (beat.Whole ?? agentTtl) * DueAt;

    /// <summary>
    /// A busy mirror receives a heartbeat late, so that it looks too young. The order of the events is always right. A healthy machine sends two heartbeats
    /// while an object with the same TTL runs out.
    /// </summary>
    private bool MayBeLostToo(Beat beat) => beat.Whole == _lost.Whole && beat.Previous < _lost.Number;

    private static string? MachineOf(string name) =>
        name.StartsWith(Category, StringComparison.Ordinal) && name.EndsWith(Leaf, StringComparison.Ordinal) && name.Length > Category.Length + Leaf.Length
            ? name[Category.Length..^Leaf.Length]
            : null;

    /// <param name="Number">The place in the order of all heartbeats. 0 for a listed object.</param>
    /// <param name="Previous">The number of the same machine's heartbeat before this one.</param>
    private readonly record struct Beat(long Stamp, TimeSpan? Left, TimeSpan? Whole, long Number = 0, long Previous = 0);
}
