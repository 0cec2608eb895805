using System.Collections.Immutable;
using System.ComponentModel;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.State;

namespace Coreutil.Supervisor.Units;

/// <summary>Starts its unit when files appear or change.</summary>
public sealed class PathUnit(UnitDefinition definition, TriggerHost host, DescriptorWatch descriptors) : TriggerUnit(definition, host)
{
    private ImmutableArray<(PathWatch Watch, PathKind Kind)> _watches = [];

    /// <summary>Tells for each path of PathChanged= and PathModified= whether it existed at the last check.</summary>
    private ImmutableArray<bool> _existed = [];
    private ImmutableArray<string> _seen = [];

    public override void Stop(bool isRestart)
    {
        Unwatch();
        Leave();
    }

    public override void OnTriggeredChanged(SupervisedUnit triggered)
    {
        if (Sub is TriggerState.Running or TriggerState.Waiting && triggered.IsStartLimitHit)
        {
            Unwatch();
            Enter(TriggerState.Failed, ServiceResult.UnitStartLimitHit);
        }
        else if (!Host.HasJob(triggered.Name) && ((Sub == TriggerState.Running && triggered.IsIdle) || (Sub == TriggerState.Waiting && !triggered.IsIdle)))
        {
            // Changes by the triggered unit itself do not count.
            EnterWaiting(countsChange: false);
        }
    }

    public override void Forget() => Unwatch();

    protected override void Activate()
    {
        if (Settings.MakesDirectory)
        {
            foreach (var (kind, path) in Settings.Watches)
            {
                if (kind is not (PathKind.Exists or PathKind.ExistsGlob) && !Path.Exists(path))
                {
                    MakeDirectories(path);
                }
            }
        }

        EnterWaiting(countsChange: false);
    }

    private void MakeDirectories(string directory)
    {
        try
        {
            HeldPath.OpenDirectory(directory, (UnixFileMode)Settings.DirectoryMode).Dispose();
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            // The unit waits until the directory appears.
        }
    }

    protected override TriggerMemory RememberMore(TriggerMemory memory) => memory with { Stamps = _seen };

    /// <summary>Changes that were made while no supervisor ran count too.</summary>
    protected override void Resume(TriggerMemory memory)
    {
        _seen = memory.Stamps;
        if (Sub == TriggerState.Waiting)
        {
            Host.Post(() =>
            {
                if (Sub == TriggerState.Waiting && !Stamps().SequenceEqual(_seen))
                {
                    Trigger();
                }
                else if (Sub == TriggerState.Waiting)
                {
                    EnterWaiting(countsChange: false);
                }
            });
        }
    }

    protected override void WaitAnew() => EnterWaiting(countsChange: false);

    private PathSettings Settings => Definition.PathWatch!;

    /// <summary>
    /// Waits for the next event, or starts the unit at once if the event has already happened. A path that appeared or disappeared counts only with
    /// <paramref name="countsChange"/>. The other paths count whenever they exist.
    /// </summary>
    private void EnterWaiting(bool countsChange)
    {
        if (!IsTriggeredIdle(Settings.Unit))
        {
            Unwatch();
            Enter(TriggerState.Running);
            return;
        }

        if (HasCome(countsChange))
        {
            Trigger();
            return;
        }

        bool hasChanged;
        try
        {
            hasChanged = Watch();
        }
        catch (Win32Exception refused)
        {
            Unwatch();
            Report($"Failed to enter waiting state: {refused.Message}", Priorities.Warning);
            Enter(TriggerState.Failed, ServiceResult.Resources);
            return;
        }

        // The event may have happened between the check and the start of the watch.
        if (hasChanged || HasCome(countsChange))
        {
            Trigger();
            return;
        }

        _seen = Stamps();
        Enter(TriggerState.Waiting);
    }

    /// <summary>
    /// Creates new watches before it closes the old ones, so that no change is missed. Returns true if an old watch has seen a change that was not handled.
    /// </summary>
    private bool Watch()
    {
        var before = _watches;
        _watches = [];
        try
        {
            foreach (var (kind, path) in Settings.Watches)
            {
                var watch = new PathWatch(path, EventsOf(kind));
                _watches = _watches.Add((watch, kind));
                descriptors.Watch(watch.Descriptor, () => Host.Post(() => OnEvents(watch, kind)));
            }

            return before.Any(old => HasChanged(old.Watch, old.Kind));
        }
        finally
        {
            Unwatch(before);
        }
    }

    private void Unwatch()
    {
        Unwatch(_watches);
        _watches = [];
    }

    private void Unwatch(ImmutableArray<(PathWatch Watch, PathKind Kind)> watches)
    {
        foreach (var (watch, _) in watches)
        {
            descriptors.Unwatch(watch.Descriptor);
            watch.Dispose();
        }
    }

    private static bool HasChanged(PathWatch watch, PathKind kind) => watch.TakeEvents() && kind is PathKind.Changed or PathKind.Modified;

    private void OnEvents(PathWatch watch, PathKind kind)
    {
        if (!_watches.Contains((watch, kind)))
        {
            return;
        }

        if (HasChanged(watch, kind))
        {
            Trigger();
        }
        else
        {
            EnterWaiting(countsChange: true);
        }
    }

    private void Trigger()
    {
        Unwatch();
        Start(Settings.Unit);
    }

    /// <summary>
    /// Returns the inotify(7) events that systemd's path units watch. PathChanged= reacts when the writer closes the file, PathModified= at once.
    /// </summary>
    private static uint EventsOf(PathKind kind)
    {
        const uint itself = PathWatch.SelfDeleted | PathWatch.SelfMoved | PathWatch.AttributesChanged;
        const uint changes = itself | PathWatch.WritingEnded | PathWatch.Created | PathWatch.Deleted | PathWatch.MovedOut | PathWatch.MovedIn;
        return kind switch
        {
            PathKind.Changed => changes,
            PathKind.Modified => changes | PathWatch.Modified,
            PathKind.DirectoryNotEmpty => itself | PathWatch.Created | PathWatch.MovedIn,
            _ => itself,
        };
    }

    private bool HasCome(bool countsChange)
    {
        ImmutableArray<bool> exist = [.. ChangingPaths.Select(Path.Exists)];
        bool hasChanged = countsChange && !exist.SequenceEqual(_existed);
        _existed = exist;
        return hasChanged || Settings.Watches.Any(IsThere);
    }

    private IEnumerable<string> ChangingPaths => Settings.Watches.Where(watch => watch.Kind is PathKind.Changed or PathKind.Modified).Select(watch => watch.Path);

    private static bool IsThere((PathKind Kind, string Path) watch) => watch.Kind switch
    {
        PathKind.Exists => Path.Exists(watch.Path),
        PathKind.ExistsGlob => HostPaths.IsAnyMatching(watch.Path),
        PathKind.DirectoryNotEmpty => HostPaths.HoldsAnything(watch.Path),
        _ => false,
    };

    /// <summary>Returns a text for each watched path that changes with the path's content. The next unitd compares it.</summary>
    private ImmutableArray<string> Stamps() => [.. ChangingPaths.Select(StampOf)];

    private static string StampOf(string path)
    {
        FileSystemInfo file = Directory.Exists(path) ? new DirectoryInfo(path) : new FileInfo(path);
        return file.Exists ? $"{file.LastWriteTimeUtc.Ticks} {(file as FileInfo)?.Length} {file.UnixFileMode}" : "";
    }
}
