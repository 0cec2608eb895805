using System.Globalization;

namespace Coreutil.Units.Systemd;

/// <summary>Reads the events of units from the journal, for the time when no process has received systemd's signals.</summary>
/// <param name="isUser">True for the manager of the current user.</param>
internal sealed class JobJournal(bool isUser)
{
    // The IDs of systemd's catalog.
    private const string UnitSucceeded = "7ad2d189f7e94e70a38c781354912448";
    private const string UnitFailed = "d9b373ed55a64feb8242e02dbe79a49c";
    private const string ProcessExited = "98e322203f7a4ed290d09fe03c09fe15";

    private string UnitField => ManagerJournal.UnitFieldOf(isUser);

    public async Task<UnitEvent[]> ReadAsync(IEnumerable<string> units, CancellationToken cancel)
    {
        string[] options = ["--lines=2000", $"--output-fields={UnitField},JOB_ID,JOB_TYPE,JOB_RESULT,MESSAGE_ID,COMMAND"];
        string entries = await ManagerJournal.ExportAsync(units, isUser, options, cancel);
        return [.. entries.Split("\n\n").Select(Parse).OfType<UnitEvent>()];
    }

    private UnitEvent? Parse(string entry)
    {
        var fields = entry.Split('\n').Select(line => line.Split('=', 2)).ToLookup(pair => pair[0], pair => pair[^1]);
        if (Field(UnitField) is not { } unit)
        {
            return null;
        }

        if (!uint.TryParse(Field("JOB_ID"), CultureInfo.InvariantCulture, out uint job))
        {
            bool isEnd = (Field("MESSAGE_ID"), Field("COMMAND")) is (UnitSucceeded or UnitFailed, _) or (ProcessExited, "ExecStart");
            return isEnd ? new(unit, UnitEventKind.WentDown) : null;
        }

        return (Field("JOB_TYPE"), Field("JOB_RESULT")) switch
        {
            ("stop", _) => new(unit, UnitEventKind.Stopped, job),
            ("start", { } result) => new(unit, UnitEvent.KindOf(result), job),
            _ => null,
        };

        string? Field(string name) => fields[name].FirstOrDefault();
    }
}
