namespace Coreutil.Units.Systemd;

/// <summary>
/// Reads what systemd has logged about a unit in this boot. Only journald can set a field that begins with an underscore, so no other
/// program can forge an entry.
/// </summary>
internal static class ManagerJournal
{
    private static readonly TimeSpan _syncTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Waits until journald has stored the entries that are on their way to it.</summary>
    public static async Task SyncAsync(CancellationToken cancel)
    {
        try
        {
            await HostCommand.RunAsync("journalctl", ["--sync"], _syncTimeout, cancel);
        }
        catch (SystemdException)
        {
            // A journald that hangs or is missing must not hold up the agent.
        }
    }

    /// <summary>Returns a field of the last entry that matches, or null.</summary>
    public static async Task<string?> ReadLastAsync(string unit, bool isUser, string field, string[] matches, CancellationToken cancel)
    {
        string prefix = $"{field}=";
        string entries = await ExportAsync([unit], isUser, matches, cancel);
        return entries.Split('\n').LastOrDefault(line => line.StartsWith(prefix, StringComparison.Ordinal))?[prefix.Length..];
    }

    public static string UnitFieldOf(bool isUser) => isUser ? "USER_UNIT" : "UNIT";

    /// <summary>Returns the entries of the units in the journal's export format. A host without journalctl has none.</summary>
    public static async Task<string> ExportAsync(IEnumerable<string> units, bool isUser, string[] options, CancellationToken cancel)
    {
        string[] sender = isUser ? ["--user", "_COMM=systemd"] : ["_PID=1"];
        var matches = units.Select(unit => $"{UnitFieldOf(isUser)}={unit}");
        string[] arguments = ["--boot", "--no-pager", "--output=export", .. options, .. sender, .. matches];
        try
        {
            return (await HostCommand.RunAsync("journalctl", arguments, HostCommand.JournalDeadline, cancel)).Text;
        }
        catch (SystemdException failure) when (failure.InnerException is not TimeoutException)
        {
            return "";
        }
    }
}
