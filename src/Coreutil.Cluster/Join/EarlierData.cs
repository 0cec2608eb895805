using Coreutil.Core.Files;

namespace Coreutil.Cluster.Join;

/// <summary>What a machine has of an earlier cluster.</summary>
internal static class EarlierData
{
    private static readonly string[] _fleetRecords = ["registry", "launched"];

    /// <summary>
    /// Gives a directory a free name beside it, because it may be the last copy of that cluster. Returns the name, or null.
    /// </summary>
    public static string? MoveAside(string directory)
    {
        if (!Directory.Exists(directory))
        {
            return null;
        }

        string aside = AsideNames(directory).First(path => !Path.Exists(path));
        PrivateFiles.Move(directory, aside);
        return aside;
    }

    /// <summary>Returns the last name that <see cref="MoveAside"/> has given, or null.</summary>
    public static string? FindAside(string directory) => AsideNames(directory).TakeWhile(Path.Exists).LastOrDefault();

    private static IEnumerable<string> AsideNames(string directory) =>
        Enumerable.Range(1, int.MaxValue).Select(number => $"{directory}.old-{number}");

    /// <summary>fleetd would ignore the new cluster as long as it remembers the old one.</summary>
    public static void ForgetFleet(string stateDirectory)
    {
        foreach (string record in _fleetRecords.Select(name => Path.Combine(stateDirectory, name)).Where(File.Exists))
        {
            File.Delete(record);
            Durable.SyncNames(stateDirectory);
        }
    }
}
