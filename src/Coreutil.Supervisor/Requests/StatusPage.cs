using System.Globalization;
using System.Text;
using Coreutil.Supervisor.Journal;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Properties;
using Coreutil.Supervisor.Supervision;
using Coreutil.Supervisor.Units;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Requests;

/// <summary>
/// Formats the output of <c>systemctl status</c> for a unit in the layout of systemd 252. Lines with facts that unitd does not know are left out.
/// </summary>
internal static class StatusPage
{
    /// <summary>Returns the text with systemctl's exit code: 0 for an active unit, 3 for one that is not active, 4 if there is no such unit.</summary>
    public static (string Text, int ExitCode) Format(UnitSupervisor supervisor, string name, DateTimeOffset now, string host, int journalLines)
    {
        if (supervisor.Units.Find(name) is not { } unit)
        {
            return ($"Unit {name} could not be found.\n", 4);
        }

        var text = new StringBuilder();
        text.Append(CultureInfo.InvariantCulture, $"{Dot(unit)} {unit.Definition.Title}\n");
        AppendLoaded(text, unit, supervisor.Installer);
        text.Append(CultureInfo.InvariantCulture, $"     Active: {ActiveDetail(unit)}{Since(unit, now)}\n");
        AppendDuration(text, unit);
        AppendTriggers(text, supervisor, unit, now);
        Append(text, "       Docs", unit.Definition.Documentation);
        if (unit is SocketUnit { Definition.Socket: { } socket } listening)
        {
            Append(text, "     Listen", socket.Listens.Select(listen => $"{listen.Address} ({TriggerProperties.KindOf(listen.Kind)})"));
            if (socket.Accepts)
            {
                text.Append(CultureInfo.InvariantCulture, $"   Accepted: {listening.Accepted}; Connected: {listening.Connected};\n");
            }
        }

        if (unit is AutomountUnit { Definition.Automount: { } automount })
        {
            text.Append(CultureInfo.InvariantCulture, $"      Where: {automount.Where}\n");
        }

        if (unit is MountUnit { Definition.Mount: { } mount })
        {
            text.Append(CultureInfo.InvariantCulture, $"      Where: {mount.Where}\n       What: {mount.What}\n");
        }

        if (unit is ProcessUnit service)
        {
            StatusProcesses.Append(text, service);
        }

        AppendJournal(text, supervisor.JournalOf(unit), host, journalLines);
        return (text.ToString(), unit.IsActive ? 0 : 3);
    }

    public static string StaleWarning(string name) =>
        $"Warning: The unit file, source configuration file or drop-ins of {name} changed on disk. Run 'unitctl daemon-reload' to reload units.";

    private static string Dot(SupervisedUnit unit) => unit.State.Activity switch
    {
        Activity.Failed => "×",
        Activity.Inactive => "○",
        Activity.Reloading => "↻",
        _ => "●",
    };

    private static void AppendLoaded(StringBuilder text, SupervisedUnit unit, UnitInstaller installer)
    {
        string detail = unit.State.Loading switch
        {
            LoadStatus.Loaded => unit.Definition.Path is { } path ? $"{path}; {installer.StateOf(unit.Name)}" : "provided by the host",
            LoadStatus.Masked or LoadStatus.BadSetting => $"Reason: {UnitProperties.LoadErrorOf(unit, unit.Name)!.Value.Text}",
            _ => $"Reason: {unit.Definition.LoadError}",
        };
        text.Append(CultureInfo.InvariantCulture, $"     Loaded: {unit.State.LoadState} ({detail})\n");
        if (unit.State.Loading == LoadStatus.BadSetting)
        {
            // systemd reports this only in its log.
            text.Append(CultureInfo.InvariantCulture, $"             {unit.Definition.LoadError}\n");
        }

        if (unit.Definition.Ignored.Length > 0)
        {
            text.Append("    Ignored: ").AppendJoin(", ", unit.Definition.Ignored.Select(setting => $"{setting}=")).Append('\n');
        }

        string? directory = null;
        foreach (var group in unit.Definition.DropIns.GroupBy(file => Path.GetDirectoryName(file)))
        {
            text.Append(directory is null ? "    Drop-In: " : "             ").Append(group.Key).Append('\n');
            text.Append("             └─").AppendJoin(", ", group.Select(Path.GetFileName)).Append('\n');
            directory = group.Key;
        }
    }

    private static string ActiveDetail(SupervisedUnit unit)
    {
        var state = unit.State;
        string sub = state.ActiveState == state.SubState ? "" : $" ({state.SubState})";
        return state.Activity == Activity.Failed ? $"failed (Result: {ServiceNames.Result(unit.Result)})"
            : unit.Result != ServiceResult.Success ? $"{state.ActiveState}{sub} (Result: {ServiceNames.Result(unit.Result)})"
            : $"{state.ActiveState}{sub}";
    }

    private static string Since(SupervisedUnit unit, DateTimeOffset now) =>
        unit.Times.Since is { } since ? $" since {TimeText.Timestamp(since.Time)}; {TimeText.Ago(now - since.Time)}" : "";

    /// <summary>Appends how long the unit was active, if it is not active any more.</summary>
    private static void AppendDuration(StringBuilder text, SupervisedUnit unit)
    {
        if (unit.IsIdle && unit.Times is { ActiveEnter: { } from, ActiveExit: { } to } && to.Monotonic >= from.Monotonic && unit is ServiceUnit)
        {
            var duration = TimeSpan.FromMicroseconds(to.Monotonic - from.Monotonic);
            text.Append(CultureInfo.InvariantCulture, $"   Duration: {TimeText.Span(duration, TimeSpan.FromMilliseconds(1))}\n");
        }
    }

    private static void AppendTriggers(StringBuilder text, UnitSupervisor supervisor, SupervisedUnit unit, DateTimeOffset now)
    {
        Append(text, "TriggeredBy", supervisor.Units.ReferencesTo(unit.Name).By(other => other.Triggers).Select(name => $"● {name}"));
        if (unit is TimerUnit timer)
        {
            string next = timer.NextElapse is { } at ? $"{TimeText.Timestamp(at)}; {TimeText.Left(at - now)}" : "n/a";
            text.Append(CultureInfo.InvariantCulture, $"    Trigger: {next}\n");
        }

        Append(text, "   Triggers", unit.Definition.Dependencies.Triggers.Select(name => $"● {name}"));
    }

    private static void Append(StringBuilder text, string title, IEnumerable<string> lines)
    {
        foreach (var (i, line) in lines.Index())
        {
            text.Append(i == 0 ? $"{title}: " : "             ").Append(line).Append('\n');
        }
    }

    private static void AppendJournal(StringBuilder text, UnitJournal journal, string host, int lines)
    {
        var recent = journal.ReadLast(lines, JournalFilter.Everything).Lines;
        if (recent.Count > 0)
        {
            text.Append('\n');
        }

        foreach (JournalLine line in recent)
        {
            text.Append(line.Format(host)).Append('\n');
        }
    }
}
