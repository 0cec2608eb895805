namespace Coreutil.Fleet.Agent;

/// <summary>Lines at the end of a loaded file that make the unit manager refuse each start of the unit.</summary>
public static class StartBar
{
    private const string Lines = "\n# A user has stopped this unit. 'fleetctl start' removes these lines.\n[Unit]\nAssertPathExists=!/\n";

    public static bool IsIn(string loaded) => loaded.EndsWith(Lines, StringComparison.Ordinal);

    public static string AddTo(string loaded) => RemoveFrom(loaded) + Lines;

    public static string RemoveFrom(string loaded) => IsIn(loaded) ? loaded[..^Lines.Length] : loaded;
}
