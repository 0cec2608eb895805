using System.Text.RegularExpressions;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Settings;

namespace Coreutil.Fleet.Metrics;

/// <summary>Measures the <see cref="MachineVitals"/> apart from the heartbeat, so that a disk that hangs cannot delay that.</summary>
/// <param name="isMember">The roster has the machine as a member, so it can make backups.</param>
internal sealed partial class VitalsLoop(FleetConfig config, Func<DiskUse[]> measureDisks, bool isMember, TimeProvider time)
{
    private const int FullPercent = 90;

    /// <summary>It is lower, so that a disk at the limit does not begin and end its alert all day.</summary>
    private const int RelievedPercent = 88;

    private const int MostFiles = 20;
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(15);

    /// <summary>A restart is over at once, so it is reported for long enough that its alert gets into a message.</summary>
    private static readonly TimeSpan _restartNews = TimeSpan.FromSeconds(90);

    private readonly NetworkLinks _links = new();
    private DateTimeOffset? _confdSeen;

    public LoopProgress Progress { get; } = new();

    public Func<NetworkLink[]> ListLinks { get; init; } = () => [];

    public Func<IEnumerable<WatchdogRestart>> ListRestarts { get; init; } = () => [];

    public MachineVitals Current { get; private set; } = MachineVitals.None;

    public DiskUse[] Disks { get; private set; } = [];

    /// <param name="onFaultChanged">Called when a fault has begun or ended. Other changes wait for the next heartbeat.</param>
    public async Task RunAsync(Action onFaultChanged, CancellationToken cancel)
    {
        for (; ; await Task.Delay(_interval, time, cancel))
        {
            using var pass = Progress.BeginPass();
            var before = CountFaults();
            await Task.Run(Measure, cancel).WaitAsync(cancel);
            if (before != CountFaults())
            {
                onFaultChanged();
            }
        }
    }

    internal void Measure()
    {
        var now = time.GetUtcNow();
        string? confd = config.ConfdMetricsFile is { } file ? SmallFile.TryReadText(file) : null;
        _confdSeen = confd is null ? _confdSeen : now;
        var failingFiles = FailingFile().Matches(confd ?? "").Select(match => match.Groups[1].Value).Distinct();
        Disks = measureDisks();
        Current = new(Array.FindAll(Disks, IsFull), FailingRoutes: [], [.. failingFiles.Take(MostFiles)])
        {
            // A machine without templates runs no confd, so confd counts only where it has run.
            IsConfdDown = confd is null && now - _confdSeen < TimeSpan.FromDays(1),
            LastBackup = ReadLastBackup(),
            FirstStart = isMember ? LocalDisk.ReadFirstUse(config.StateDirectory) : null,
            DownLinks = _links.FindDown(ListLinks()),
            RestartedDaemons = [.. ListRestarts().Where(one => (now - one.Time).Duration() < _restartNews).Select(one => one.Daemon)],
        };
    }

    private (int, int, int, int) CountFaults() =>
        (Current.FullDisks.Length, Current.FailingFiles.Length, Current.DownLinks.Length, Current.RestartedDaemons.Length);

    private bool IsFull(DiskUse disk)
    {
        bool wasFull = Current.FullDisks.Any(known => known.Path == disk.Path);
        return Math.Max(disk.Percent, disk.InodePercent) > (wasFull ? RelievedPercent : FullPercent);
    }

    private DateTimeOffset? ReadLastBackup()
    {
        try
        {
            long seconds = LocalSources.ReadBackupTime(config.StateDirectory);
            return seconds is > 0 and <= uint.MaxValue ? DateTimeOffset.FromUnixTimeSeconds(seconds) : null;
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            // A damaged record proves no backup.
            return null;
        }
    }

    [GeneratedRegex("""^confd_(?:resource|reload)_failing\{dest="(.*)"\} 1$""", RegexOptions.Multiline)]
    private static partial Regex FailingFile();
}
