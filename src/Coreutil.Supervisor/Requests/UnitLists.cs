using System.Collections.Immutable;
using Coreutil.Supervisor.Properties;
using Coreutil.Supervisor.Supervision;
using Coreutil.Supervisor.Units;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Requests;

/// <summary>Creates the rows of systemctl's lists. The client adds titles, widths and legends.</summary>
internal sealed class UnitLists(TimeProvider time)
{
    /// <summary>
    /// Returns the units that are active, failed or have a job, sorted by type and name. <see cref="UnitdRequest.IsAll"/> adds the inactive ones.
    /// </summary>
    public static ImmutableArray<UnitRow> Units(UnitSupervisor supervisor, UnitdRequest request)
    {
        if (request.IsAll)
        {
            supervisor.Units.LoadReferred();
        }

        return
        [
            .. supervisor.Units.InMemory.Where(unit => (request.IsAll || UnitPatterns.IsShown(supervisor, unit)) && IsWanted(unit.Name, request))
                .OrderBy(unit => UnitName.Suffix(unit.Name), StringComparer.Ordinal).ThenBy(unit => unit.Name, StringComparer.Ordinal)
                .Select(unit => UnitRow.Of(unit, unit.Name, supervisor.Units.JobOf(unit.Name))),
        ];
    }

    public static ImmutableArray<ImmutableArray<string>> Files(UnitSupervisor supervisor, UnitdRequest request) =>
    [
        .. supervisor.Installer.All().Where(file => IsWanted(file.Name, request))
            .OrderBy(file => UnitName.Suffix(file.Name), StringComparer.Ordinal).ThenBy(file => file.Name, StringComparer.Ordinal)
            .Select(file => ImmutableArray.Create(file.Name, file.State, "-")),
    ];

    /// <summary>Returns a row for each timer: next, left, last, passed, the timer and its triggered unit. The next timer comes first.</summary>
    public ImmutableArray<ImmutableArray<string>> Timers(UnitSupervisor supervisor, UnitdRequest request)
    {
        var now = time.GetUtcNow();
        return
        [
            .. supervisor.Units.InMemory.OfType<TimerUnit>().Where(timer => timer.Definition.Timer is not null && (request.IsAll || timer.State.Activity != Activity.Inactive) && IsWanted(timer.Name, request))
                .OrderBy(timer => timer.NextElapse ?? DateTimeOffset.MaxValue).ThenBy(timer => timer.Name, StringComparer.Ordinal)
                .Select(timer => ImmutableArray.Create(
                    timer.NextElapse is { } next ? TimeText.Timestamp(next) : "-",
                    timer.NextElapse is { } due ? TimeText.Left(due - now) : "-",
                    timer.LastTrigger is { } last ? TimeText.Timestamp(last) : "-",
                    timer.LastTrigger is { } since ? TimeText.Ago(now - since) : "-",
                    timer.Name,
                    timer.Definition.Timer!.Unit)),
        ];
    }

    /// <summary>Returns a row for each address: the address, the socket unit and its service.</summary>
    public static ImmutableArray<ImmutableArray<string>> Sockets(UnitSupervisor supervisor, UnitdRequest request) =>
    [
        .. supervisor.Units.InMemory.OfType<SocketUnit>().Where(socket => socket.Definition.Socket is not null && (request.IsAll || socket.State.Activity != Activity.Inactive) && IsWanted(socket.Name, request))
            .SelectMany(socket => socket.Definition.Socket!.Listens.Select(listen => (listen.Address, Kind: TriggerProperties.KindOf(listen.Kind), socket)))
            .OrderBy(row => row.Address, StringComparer.Ordinal).ThenBy(row => row.Kind, StringComparer.Ordinal)
            .Select(row => ImmutableArray.Create(row.Address, row.socket.Name, row.socket.Definition.Socket!.Service)),
    ];

    private static bool IsWanted(string name, UnitdRequest request) => request.Names.IsEmpty || request.Names.Any(pattern => ShellPattern.IsMatch(pattern, name));
}
