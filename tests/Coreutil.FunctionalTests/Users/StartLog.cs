using System.Globalization;
using Coreutil.Tests.Shared.Users;

namespace Coreutil.FunctionalTests.Users;

/// <summary>Installs program.pl, and reads what it reports.</summary>
internal sealed class StartLog
{
    private readonly string _starts;

    public StartLog(string folder)
    {
        _starts = Directory.CreateDirectory(Path.Combine(folder, "starts")).FullName;
        Programs = Directory.CreateDirectory(Path.Combine(folder, "bin")).FullName;
        File.WriteAllText(Path.Combine(_starts, "list"), "");
        string program = Path.Combine(Published.Root, "tests/Coreutil.FunctionalTests/Users/program.pl");
        foreach (string name in Enum.GetNames<Behaviour>())
        {
            File.CreateSymbolicLink(Path.Combine(Programs, name.ToLowerInvariant()), program);
        }
    }

    public string Programs { get; }

    public ProgramStart[] Read() =>
        [.. File.ReadAllText(Path.Combine(_starts, "list")).Split('\n').SkipLast(1).Select((line, index) => Parse(line, index + 1))];

    private static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);

    private ProgramStart Parse(string line, int serial)
    {
        string[] parts = line.Split('|');
        int[] beside = [.. parts[6].Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(Number)];
        return new(serial, parts[0], parts[1], Tag.In(parts[2]), parts[3], Number(parts[4]), parts[5], beside) { State = StateOf(serial) };
    }

    private ProgramState StateOf(int serial)
    {
        string path = Path.Combine(_starts, $"{serial}");
        try
        {
            // .NET asks for a shared lock, which fails while the program lives.
            File.OpenRead(path).Dispose();
            return File.Exists($"{path}.ended") ? ProgramState.Ended : ProgramState.Killed;
        }
        catch (IOException)
        {
            return ProgramState.Running;
        }
    }
}
