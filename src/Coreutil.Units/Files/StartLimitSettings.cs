namespace Coreutil.Units.Files;

/// <summary>Finds a start limit in a unit's files. The unit's properties cannot show it, because it may equal the default.</summary>
public static class StartLimitSettings
{
    public static bool AreIn(IEnumerable<string> paths) => paths.Where(File.Exists).Select(File.ReadAllText).Any(HasLimit);

    private static bool HasLimit(string text) => text.Split('\n').Select(line => line.Split('=')[0].Trim())
        .Any(name => name is "StartLimitBurst" or "StartLimitIntervalSec" or "StartLimitInterval");
}
