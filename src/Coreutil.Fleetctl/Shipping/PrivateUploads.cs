using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleetctl.Remarks;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>Finds the private files of an upload that no line <c>!NAME</c> of an ignore file confirms.</summary>
internal static class PrivateUploads
{
    /// <summary>With a umask of 077 all files are private, and a longer list would hide the advice for that.</summary>
    private const int MostNamed = 20;

    private const string Exposed = "other users of the machines could read";
    private const string AsSecret = "give it to the unit with 'fleetctl secret set'";

    /// <param name="label">The path as the unit file has it.</param>
    public static Harm? FindInDirectory(string label, SourceTree tree)
    {
        if (tree.Exposed.Count == 0)
        {
            return null;
        }

        string[] named = [.. tree.Exposed.Take(MostNamed)];
        string more = tree.Exposed.Count > MostNamed ? $" and {tree.Exposed.Count - MostNamed} more" : "";
        string[] advice =
        [
            $"Leave each out with its line in {IgnoreFileIn(tree.Root)}, and {AsSecret}:",
            .. named.Select(name => $"/{IgnoreRule.Escape(name)}"),
            $"To ship one, begin its line with !, as in !/{IgnoreRule.Escape(named[0])}",
            $"If only your umask has made them private, run: {ShellWord.Line("chmod -R a+rX", [Path.GetRelativePath(".", tree.Root)])}",
        ];
        return new(
            PlainText.Of($"{Exposed} these private files of {label}: {string.Join(", ", named)}{more}"),
            string.Join('\n', advice.Select(PlainText.Of)));
    }

    /// <param name="hasVariables">A container reads it as its <c>EnvironmentFile=</c>, which usually has passwords.</param>
    /// <exception cref="IOException">The file or an ignore file cannot be read.</exception>
    public static Harm? FindInFile(string label, FileInfo file, string unitDirectory, bool hasVariables)
    {
        var content = file.ResolveLinkTarget(returnFinalTarget: true) ?? file;
        bool isPrivate = hasVariables
            || PrivateFiles.HasSecretName(file.Name)
            || PrivateFiles.IsOwnerOnly(content.UnixFileMode)
            || PrivateFiles.IsKey(content);
        if (!isPrivate || IsConfirmed(file, unitDirectory))
        {
            return null;
        }

        string setting = hasVariables ? "CredentialEnvironmentFile=" : "Credential=";
        return new(
            PlainText.Of($"{Exposed} {label}, which looks private: remove its line, and {AsSecret} and {setting}"),
            PlainText.Of($"If it has no secret, add to {IgnoreFileIn(file.DirectoryName!)} the line !/{IgnoreRule.Escape(file.Name)}"));
    }

    private static bool IsConfirmed(FileInfo file, string unitDirectory)
    {
        IgnoreRule[] rules = [.. IgnoreRule.ReadAbove(file.DirectoryName!, unitDirectory), .. IgnoreRule.ReadIn(file.DirectoryName!)];
        return Array.FindLast(rules, rule => rule.Matches(file, isDirectory: false)) is { IsException: true };
    }

    private static string IgnoreFileIn(string directory) => Path.GetRelativePath(".", Path.Join(directory, IgnoreRule.FileName));
}
