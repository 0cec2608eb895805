using System.Collections.Immutable;
using System.Net;
using Coreutil.Core.Net;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Settings;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Firewall;

/// <summary>Keeps the table of <c>--private-ports</c> in step with the roster and the units. The table outlasts this fleetd.</summary>
public sealed partial class PortFilter(
    FleetConfig config, RosterWatch roster, FilteredUnits filtered, INftables nft, TimeProvider time, ILogger log) : IPortFilter
{
    private const int UsualPort = 2379;
    private const int PortsOfMachine = 4;
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _slowPeriod = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _rosterTimeout = TimeSpan.FromSeconds(5);

    /// <summary>A shorter failure of nft is not published, because the engine would then move the running units away.</summary>
    private static readonly TimeSpan _grace = TimeSpan.FromSeconds(30);

    /// <summary>nft hangs if a pass takes this long. The agent's other units must then not wait for it again and again.</summary>
    private static readonly TimeSpan _hang = TimeSpan.FromSeconds(5);

    private readonly Turns _turns = new();
    private readonly KernelFilter _kernel = new(nft, TableOf(roster.Own));
    private FilterRecord? _record = FilterRecord.Read(config.StateDirectory);
    private bool _mayHaveTable = FilterRecord.IsIn(config.StateDirectory);
    private bool _hasPassedTrial;
    private long? _failingSince;
    private volatile string? _slowFailure;
    private string? _saved;
    private (object Units, UnitPort[] Ports, int[] Public)? _ports;

    public PortFilterState State { get; private set; } = new(nft.FindObstacle());

    /// <summary>Called when <see cref="State"/> has changed.</summary>
    public Action? OnChanged { get; init; }

    /// <summary>Returns the address from which this machine would call a host and port.</summary>
    public Func<string, int, IPAddress?> FindAddressTowards { get; init; } = LocalAddress.Towards;

    public LoopProgress Progress { get; } = new();

    public async Task RunAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            var changed = roster.Changed;
            using (Progress.BeginPass())
            {
                await PassAsync(cancel);
                if (_record is not null)
                {
                    await filtered.ForgetEndedAsync(cancel);
                }
            }

            await Waiting.AnyAsync(time, _record is null ? _slowPeriod : _period, cancel, changed);
        }
    }

    public async Task CloseAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        if (unit.Service.EndpointPort is null)
        {
            return;
        }

        filtered.Add(name, unit);
        await Waiting.AnyAsync(time, _rosterTimeout, cancel, roster.FirstReading);
        if (!roster.FirstReading.IsCompleted)
        {
            throw new IOException("fleetd has not read yet whether the cluster has --private-ports");
        }

        bool isOn = roster.Current.PrivatePorts?.IsOn ?? (_record is not null);
        if (isOn && (_slowFailure ?? await PassAsync(cancel)) is { } error)
        {
            throw new IOException($"its Port= cannot be closed, as --private-ports demands: {error}");
        }
    }

    public void Keep(ImmutableSortedDictionary<string, LocalUnit> units) => filtered.Keep(units);

    /// <summary>Removes the table of a machine that has no units left. The loop must have ended.</summary>
    public async Task StopAsync(CancellationToken cancel)
    {
        await ExpectedFailure.TryAsync(RemoveAsync(cancel), reason => LogFailed(log, reason));
    }

    /// <summary>A host may run several nodes.</summary>
    private static string TableOf(Host own) => own.Port == UsualPort ? "coreutil" : $"coreutil_{own.Port}";

    private static UnitPort[] PortsOf(string name, LocalUnit unit) =>
        [.. UnitPort.Of(name, unit.Text ?? "", unit.Application, unit.Service.EndpointPort), .. FurtherPortsOf(name, unit)];

    private static IEnumerable<UnitPort> FurtherPortsOf(string name, LocalUnit unit) =>
        UnitPort.ListFurther(unit.Service, unit.Application)
            .SelectMany(port => UnitPort.OfFurther(name, unit.Text ?? "", unit.Application, port));

    private static IEnumerable<int> PublicPortsOf(string name, LocalUnit unit) =>
        (unit.Application.Container?.PublishedPorts ?? []).Except(FurtherPortsOf(name, unit).Select(way => way.Outer).OfType<int>());

    [LoggerMessage(190, LogLevel.Error, "Cannot update the table of --private-ports: {Reason}")]
    private static partial void LogFailed(ILogger log, string reason);

    [LoggerMessage(191, LogLevel.Warning, "Another program has removed or changed the table of --private-ports, so it was written again")]
    private static partial void LogRestored(ILogger log);

    [LoggerMessage(192, LogLevel.Warning, "The ports are closed, but their table is not saved: {Reason}")]
    private static partial void LogUnsaved(ILogger log, string reason);

    /// <summary>Returns why the kernel's table is not as it should be, or null.</summary>
    private async Task<string?> PassAsync(CancellationToken cancel)
    {
        using var turn = await _turns.TakeAsync(cancel);
        long started = time.GetTimestamp();
        try
        {
            var known = roster.FirstReading.IsCompleted ? roster.Current : null;
            _record = FilterRecord.Follow(_record, known, roster.Own);

            // A machine that has never filtered has not failed, and has no units that would leave.
            if (_record is not null && !_mayHaveTable && nft.FindObstacle() is { } lack)
            {
                Publish(new(lack));
                return lack;
            }

            if (_record is not null)
            {
                await ApplyAsync(_record, cancel);
                Publish(new(Applied: _record.Setting.Mark, Source: FindSource()));
            }
            else if (known is not null)
            {
                string? obstacle = await ProbeAsync(cancel);
                await RemoveAsync(cancel);
                Publish(new(obstacle, Source: FindSource()));
            }

            (_failingSince, _slowFailure) = (null, null);
            return null;
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            _slowFailure = time.GetElapsedTime(started) >= _hang ? failure.Message : null;
            NoteFailure(failure.Message);
            return failure.Message;
        }
    }

    private async Task ApplyAsync(FilterRecord record, CancellationToken cancel)
    {
        if (_ports is null)
        {
            filtered.Remember(record.Units ?? []);
        }

        var units = await filtered.ReadAsync(cancel);
        if (_ports is null || !ReferenceEquals(_ports.Value.Units, units))
        {
            _ports = (units, [.. units.SelectMany(unit => PortsOf(unit.Key, unit.Value))], FindPublicPorts(units));
        }

        var seen = filtered.See(units, record.Seen);
        _record = record = record with { Seen = seen, Units = seen.Keys.ToDictionary(name => name, name => units[name].Text ?? "") };
        var table = new FilterTable(TableOf(roster.Own))
        {
            Sources = [.. record.Machines.Select(PrivatePorts.ParseNetwork).OfType<IPNetwork>(), .. record.Setting.Networks],
            Bridges = ContainerBridges.List(),
            Ports = _ports.Value.Ports,
            Seen = [.. record.Seen.Values.SelectMany(ports => ports)],
            Public = _ports.Value.Public,
        };
        string script = table.ToScript();
        if (await _kernel.KeepAsync(script, cancel))
        {
            LogRestored(log);
        }

        _mayHaveTable = true;
        Save(record, script);
    }

    private int[] FindPublicPorts(IReadOnlyDictionary<string, LocalUnit> units) =>
    [
        .. SshPorts.Read(),
        .. Enumerable.Range(roster.Own.Port + 1, PortsOfMachine - 1),
        .. config.Ingress.IsEnabled ? [config.Ingress.Ports.Http, config.Ingress.Ports.Https] : (int[])[],
        .. units.SelectMany(unit => PublicPortsOf(unit.Key, unit.Value)),
    ];

    /// <summary>A full disk keeps no unit from starting.</summary>
    private void Save(FilterRecord record, string script)
    {
        const string Failed = "";
        string content = script + string.Concat(record.Units?.Select(unit => unit.Key + unit.Value) ?? []);
        try
        {
            if (_saved != content)
            {
                record.Write(config.StateDirectory, script);
                _saved = content;
            }
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            if (_saved is not Failed)
            {
                LogUnsaved(log, failure.Message);
            }

            _saved = Failed;
        }
    }

    private async Task RemoveAsync(CancellationToken cancel)
    {
        if (_mayHaveTable)
        {
            await _kernel.RemoveAsync(cancel);
            FilterRecord.Delete(config.StateDirectory);
            (_mayHaveTable, _saved) = (false, null);
        }
    }

    private async Task<string?> ProbeAsync(CancellationToken cancel)
    {
        string? obstacle = nft.FindObstacle();
        if (obstacle is null && !_hasPassedTrial)
        {
            await nft.RunAsync(FilterTable.Trial.ToScript(), isTrial: true, cancel);

            // A firewall that was saved while the option was on brings the table back at each boot.
            _mayHaveTable |= await _kernel.ExistsAsync(cancel);
            _hasPassedTrial = true;
        }

        return obstacle;
    }

    /// <summary>A machine behind a router cannot know which address the others see.</summary>
    private string? FindSource()
    {
        var other = roster.Current.Hosts.Values.FirstOrDefault(host => !host.IsRemoved && host.Address != roster.Own.Address);
        var source = other is not null && roster.File.IsAddressLocal ? FindAddressTowards(other.Address, other.Port) : null;
        bool isKnown = source is null || IPAddress.IsLoopback(source) || $"{source}" == roster.Own.Address || $"{source}" == other?.Address;
        return isKnown ? null : $"{source}";
    }

    private void NoteFailure(string reason)
    {
        if (_failingSince is null && (_record is not null || _mayHaveTable))
        {
            LogFailed(log, reason);
        }

        _failingSince ??= time.GetTimestamp();
        if (_record is null || time.GetElapsedTime(_failingSince.Value) >= _grace)
        {
            Publish(State with { Error = nft.FindObstacle() ?? reason });
        }
    }

    private void Publish(PortFilterState state)
    {
        if (state != State)
        {
            State = state;
            OnChanged?.Invoke();
        }
    }
}
