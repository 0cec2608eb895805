namespace Coreutil.Etcd.Server.Consensus;

/// <summary>The lowest term of an election at each time. Members whose disks have gone back thus repeat no forgotten term.</summary>
internal static class ClockTerms
{
    private static readonly DateTimeOffset _origin = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    /// <summary>
    /// A started member waits an election timeout before it stands, and the step is shorter than the usual ones. A still shorter step would
    /// pass 2^31 before 2043, and some clients read the term into such a number.
    /// </summary>
    private static readonly TimeSpan _step = TimeSpan.FromMilliseconds(250);

    public static ulong At(DateTimeOffset time) => (ulong)Math.Max(0, (time - _origin) / _step);
}
