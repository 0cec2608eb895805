using System.Text.RegularExpressions;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Api;

/// <summary>Keeps the secrets in the command lines of a unit's status from workers and read-only listeners.</summary>
public static partial class ProcessList
{
    /// <summary>False only if the machine is known to run a file without secrets. An earlier file may have had some.</summary>
    public static bool MayShowSecrets(RegistrySnapshot snapshot, string unit, string machineId)
    {
        if (!snapshot.Jobs.TryGetValue(unit, out var job) || !job.Application.Credentials.IsEmpty)
        {
            return true;
        }

        bool runsThisFile = snapshot.StatesOf(unit).Any(state => state.MachineId == machineId && state.UnitHash == job.Unit.Hash);
        return !runsThisFile || job.Version.On(machineId) != job.Unit.Hash;
    }

    /// <summary>Leaves only the PID of each process. Even the first word goes, because a program can write anything there.</summary>
    public static string HideCommandLines(string status)
    {
        string[] lines = status.Split('\n');
        bool isInList = false;
        for (int i = 0; i < lines.Length; i++)
        {
            string line = lines[i];
            if (isInList && BranchAndPid().Match(line) is { Success: true } start)
            {
                lines[i] = $"{start.Value}(hidden)";
            }

            // An empty line separates the list from the journal.
            isInList = line.Length > 0 && (isInList || line.TrimStart().StartsWith("CGroup:", StringComparison.Ordinal));
        }

        return string.Join('\n', lines);
    }

    // The characters of the tree depend on the locale.
    [GeneratedRegex("^[^0-9A-Za-z]*[0-9]+ ")]
    private static partial Regex BranchAndPid();
}
