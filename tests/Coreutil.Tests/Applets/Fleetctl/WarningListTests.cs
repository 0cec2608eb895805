using System.Text.RegularExpressions;

namespace Coreutil.Tests.Applets.Fleetctl;

// CONTRIBUTING.md, "What may change": a changing command refuses a known harm, and the rest is a note.
public sealed partial class WarningListTests
{
    private const string List = "tests/remaining-warnings.txt";

    private static readonly string[] _folders =
    [
        "src/Coreutil/Applets/Membership",
        "src/Coreutil/Applets/Node",
        "src/Coreutil/Applets/Setup",
        "src/Coreutil.Cluster",
        "src/Coreutil.Fleetctl",
        "src/Coreutil.Fleet.Control/Admission",
        "src/Coreutil.Fleet.Control/Api",
        "src/Coreutil.Fleet.Control/Applications",
        "src/Coreutil.Fleet.Control/Data",
        "src/Coreutil.Fleet.Control/Engine",
        "src/Coreutil.Fleet.Control/Previews",
        "src/Coreutil.Fleet.Control/Requests",
        "src/Coreutil.Fleet.Control/Reservations",
    ];

    [Fact]
    public void Each_warning_that_is_neither_a_refusal_nor_a_note_is_in_the_closed_list()
    {
        string[] listed = [.. File.ReadLines(Path.Join(Repository.Root, List)).Where(line => line is [not '#', ..])];
        string[] found =
        [
            .. from path in _folders.SelectMany(folder => Repository.Sources(folder))
               let count = Warning().Count(File.ReadAllText(path))
               where count > 0
               select $"{count} {Path.GetRelativePath(Repository.Root, path)}",
        ];

        string[] differences = [.. found.Except(listed).Select(line => $"+{line}"), .. listed.Except(found).Select(line => $"-{line}")];

        Assert.True(
            differences.Length == 0,
            $"Refuse a harm, or print a note. {List} may only lose warnings, and differs:\n{string.Join('\n', differences)}");
    }

    /// <summary>A printed prefix, a call of a method that prints one, and a warning that fleetd sends.</summary>
    [GeneratedRegex("""(?i:"[^"\n]*warning:)|\bWarn(Async)?\(|\bWeight\.Warning\b|\bWarnings? = """)]
    private static partial Regex Warning();
}
