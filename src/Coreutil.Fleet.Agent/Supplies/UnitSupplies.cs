using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Supplies;

/// <summary>
/// Provides the secrets and downloads of this machine's units in the background, and publishes why a unit must wait for them. Only the
/// agent's loop calls it.
/// </summary>
public sealed partial class UnitSupplies(
    CredentialFiles credentials, FetchCache cache, IApplicationRegistry registry, string machineId, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _longestPause = TimeSpan.FromMinutes(1);

    /// <summary>The pause after a failure that only a person can mend. Each try may be a whole download.</summary>
    private static readonly TimeSpan _finalPause = TimeSpan.FromMinutes(5);

    /// <summary>A shorter wait is not worth a write.</summary>
    private static readonly TimeSpan _quiet = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _noteTtl = TimeSpan.FromMinutes(1);

    private readonly Dictionary<string, Supply> _supplies = new(StringComparer.Ordinal);
    private readonly Dictionary<string, (SupplyNote Note, long Stamp)> _told = new(StringComparer.Ordinal);

    /// <summary>Provides the downloads of a unit in a simulation. Null: the cache does that.</summary>
    public Func<IEnumerable<FetchItem>, CancellationToken, Task>? Fetch { get; init; }

    /// <summary>Opens the ports of <c>Connect=</c>. Null in a simulation.</summary>
    public ILocalPorts? Ports { get; init; }

    /// <summary>Null in a simulation.</summary>
    public MachineImages? Images { get; init; }

    /// <summary>Learns each secret before its unit gets it.</summary>
    public JournalMasks? Masks { get; init; }

    public Func<ContainerHost> ReadHost { get; init; } = () => new("", Address: null, HasSystemd: false);

    /// <summary>Returns true if this file of the unit has all that it needs. Otherwise the work begins or continues.</summary>
    /// <param name="onEnd">Called when work that has continued in the background ends, well or not.</param>
    public bool Request(string name, string hash, ApplicationSettings needs, Action onEnd, CancellationToken cancel)
    {
        if (_supplies.GetValueOrDefault(name) is not { } supply || supply.Hash != hash
            || supply.Needs.HasDownloads != needs.HasDownloads)
        {
            Forget(name);
            _supplies[name] = supply = new(hash, needs, time.GetTimestamp(), CancellationTokenSource.CreateLinkedTokenSource(cancel));
        }

        if (supply is { IsReady: false, Work.IsCompleted: true })
        {
            // An exception here is a bug.
            supply.Work.GetAwaiter().GetResult();
            if (time.GetElapsedTime(supply.ChangedAt) >= supply.Pause)
            {
                supply.Work = ProvideAsync(name, supply, onEnd, supply.Stop.Token);
            }
        }

        return supply.IsReady;
    }

    /// <summary>Like <see cref="Request"/>, and also publishes the success. The unit itself then waits for no pause.</summary>
    public void Prepare(Preparation order, ApplicationSettings needs, Action onEnd, CancellationToken cancel)
    {
        bool isReady = Request(order.Name, order.Ticket, needs, onEnd, cancel);
        var supply = _supplies[order.Name];
        if (isReady && supply.Success is null)
        {
            supply.Success = new(order.Ticket, "is prepared", IsFinal: false) { IsReady = true };
            Retry(order.Unit);
        }
    }

    /// <summary>Checks the downloads of the supplied units from time to time. Returns the failing units whose files were mended.</summary>
    public string[] WatchDownloads(Func<string, bool> isFailing) =>
    [
        .. from supply in _supplies
           where supply.Value.IsReady && supply.Value.Downloads?.Follow(isFailing(supply.Key), supply.Value.Stop.Token) == true
           select supply.Key,
    ];

    /// <summary>Ends the pause after a failure.</summary>
    public void Retry(string name)
    {
        if (_supplies.GetValueOrDefault(name) is { IsReady: false, Work.IsCompleted: true })
        {
            Forget(name);
        }
    }

    /// <summary>Ends the work for a unit. The next request checks its files again.</summary>
    public void Forget(string name)
    {
        if (_supplies.Remove(name, out var supply))
        {
            supply.Stop.Cancel();
            supply.Stop.Dispose();
        }
    }

    /// <summary>Forgets all units but these.</summary>
    public void Keep(IReadOnlySet<string> names) => Array.ForEach([.. _supplies.Keys.Where(name => !names.Contains(name))], Forget);

    /// <summary>Removes the secrets that neither these units nor the requested ones need, and makes room in the cache.</summary>
    public Task CleanAsync(IEnumerable<ApplicationSettings> loaded)
    {
        ApplicationSettings[] needs = [.. loaded.Concat(_supplies.Values.Select(supply => supply.Needs)).Where(unit => unit.HasSupplies)];
        Ports?.Keep(needs.SelectMany(unit => unit.Connections));
        Images?.Uses.Keep(needs);
        credentials.Keep(needs);
        return cache.CleanAsync(needs.Select(unit => unit.Fetches).Where(items => !items.IsEmpty));
    }

    /// <param name="name">A unit for which <see cref="Request"/> has returned true, if it has supplies.</param>
    public UnitPaths PathsOf(string name, ApplicationSettings needs, string permit) => new(
        needs.FileSecrets.Select(version => (version.Name, credentials.PathOf(version))),
        needs.Fetches.IsEmpty ? null : cache.DirectoryOf(needs.Fetches),
        permit)
    {
        MountsCredentials = credentials.AreTooLarge(needs.FileSecrets),
        Environment = credentials.EnvironmentOf(needs),
        CanProtectDownloads = needs is { Fetches.IsEmpty: false, Container: null } && DownloadProtection.CanMount(),
        Container = ContainerOf(name, needs),
    };

    /// <inheritdoc cref="LastingVolumes.Choose(string, ApplicationSettings, string[])"/>
    public string[] VolumesOf(string name, ApplicationSettings needs) =>
        Images?.Volumes.Choose(name, needs, _supplies.GetValueOrDefault(name)?.Image?.Volumes ?? []) ?? [];

    /// <summary>Brings the notes in the registry up to date.</summary>
    /// <param name="ofData">Further notes by their names, which go before those about supplies.</param>
    public async Task TellAsync(Dictionary<string, SupplyNote> ofData, CancellationToken cancel)
    {
        foreach (string name in _supplies.Keys.Union(ofData.Keys).Union(_told.Keys).ToArray())
        {
            var note = ofData.GetValueOrDefault(name) ?? (_supplies.TryGetValue(name, out var supply) ? NoteOf(supply) : null);
            bool isTold = _told.TryGetValue(name, out var told)
                ? told.Note == note && time.GetElapsedTime(told.Stamp) < _noteTtl / 2
                : note is null;
            if (isTold)
            {
                continue;
            }

            await registry.NoteSuppliesAsync(name, machineId, note, _noteTtl, cancel);
            _told.Remove(name);
            if (note is not null)
            {
                _told[name] = (note, time.GetTimestamp());
            }
        }
    }

    [LoggerMessage(100, LogLevel.Error, "Unit({Unit}) {Trouble}")]
    private static partial void LogFailure(ILogger log, string unit, string trouble);

    private ContainerSupplies? ContainerOf(string name, ApplicationSettings needs)
    {
        if (needs.Image is null || Images is null)
        {
            return null;
        }

        // A finished job is loaded without its image.
        var image = _supplies.GetValueOrDefault(name)?.Image ?? new();
        return new(Images.Engine.Use(), [.. credentials.MountsOf(needs)], credentials.VariablesOf(needs), ReadHost())
        {
            Image = image,
            AttachProgram = Images.Engine.ProvideAttachProgram(),
            Volumes = VolumesOf(name, needs),
        };
    }

    private SupplyNote? NoteOf(Supply supply)
    {
        if (supply.IsReady || (supply.Failure is null && time.GetElapsedTime(supply.ChangedAt) < _quiet))
        {
            return supply.Success;
        }

        string awaited = supply.Needs switch
        {
            { Image: not null } => "image",
            { Fetches.IsEmpty: false } => "download",
            { Connections.IsEmpty: false } => "ports of Connect=",
            _ => "secrets",
        };
        return supply.Failure ?? new(supply.Hash, $"waits for its {awaited}", IsFinal: false);
    }

    private async Task ProvideAsync(string name, Supply supply, Action onEnd, CancellationToken cancel)
    {
        var work = ProvideAsync(name, supply, cancel);
        bool isAwaited = !work.IsCompleted;
        try
        {
            await work;
            supply.IsReady = true;
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            return;
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            bool isFinal = failure is InvalidDataException or FetchException { IsFinal: true };
            var note = new SupplyNote(supply.Hash, $"cannot be prepared: {failure.Message}", isFinal) { HasFailed = true };
            if (note != supply.Failure)
            {
                LogFailure(log, name, note.Text);
            }

            var doubled = TimeSpan.FromTicks(Math.Clamp(supply.Pause.Ticks * 2, _firstPause.Ticks, _longestPause.Ticks));
            bool waitsLong = isFinal && failure is not FetchException { IsWrongLogin: true };
            (supply.Failure, supply.Pause, supply.ChangedAt) = (note, waitsLong ? _finalPause : doubled, time.GetTimestamp());
        }

        if (isAwaited)
        {
            onEnd();
        }
    }

    private async Task ProvideAsync(string name, Supply supply, CancellationToken cancel)
    {
        var needs = supply.Needs;
        if (needs.MissingSecret is { } missing)
        {
            throw new InvalidDataException(SecretVersion.WhyMissing(missing));
        }

        await credentials.ProvideAsync(needs, cancel);
        Masks?.Remember(name, needs);
        foreach (var connection in needs.Connections)
        {
            await (Ports?.OpenAsync(connection, cancel) ?? Task.CompletedTask);
        }

        supply.Image = Images is null ? null : await Images.ProvideAsync(needs, cancel);
        if (needs.Fetches.IsEmpty)
        {
            return;
        }

        if (cache.DirectoryOf(needs.Fetches) is var directory && !SettingPaths.IsPlainPath(directory))
        {
            throw new InvalidDataException($"{directory} cannot stand in a unit file: choose a fetch_dir without blanks and quotes");
        }

        if (Fetch is not null)
        {
            await Fetch(needs.Fetches, cancel);
            return;
        }

        await cache.ProvideAsync(needs.Fetches, cancel);
        supply.Downloads = new(cache, needs.Fetches, reason => LogFailure(log, name, $"may have damaged files: {reason}"), time);
        await supply.Downloads.CheckAsync(cancel);
    }

    private sealed class Supply(string hash, ApplicationSettings needs, long begun, CancellationTokenSource stop)
    {
        public string Hash => hash;

        public ApplicationSettings Needs => needs;

        public CancellationTokenSource Stop => stop;

        public Task Work { get; set; } = Task.CompletedTask;

        public bool IsReady { get; set; }

        public ProvidedImage? Image { get; set; }

        public DownloadWatch? Downloads { get; set; }

        /// <summary>Only a preparation has one.</summary>
        public SupplyNote? Success { get; set; }

        public SupplyNote? Failure { get; set; }

        /// <summary>The time of the first request, or of the last failure.</summary>
        public long ChangedAt { get; set; } = begun;

        /// <summary>The time between the last failure and the next try.</summary>
        public TimeSpan Pause { get; set; }
    }
}
