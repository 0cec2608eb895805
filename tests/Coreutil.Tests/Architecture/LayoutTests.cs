namespace Coreutil.Tests.Architecture;

// The places of files, as in docs/internals/architecture.md.
public sealed class LayoutTests
{
    private const int MaxFiles = 30;

    [Theory]
    [InlineData("src")]
    [InlineData("tests")]
    public void No_folder_has_more_than_30_files_except_the_commands_of_an_applet(string tree)
    {
        string[] crowded = [.. Repository.Sources(tree, "*")
            .CountBy(path => Path.GetRelativePath(Repository.Root, Path.GetDirectoryName(path)!))
            .Where(folder => folder.Value > MaxFiles && !IsListOfCommands(folder.Key))
            .Select(folder => $"{folder.Key} has {folder.Value} files")];

        Assert.Empty(crowded);
    }

    [Fact]
    public void Only_LibC_imports_native_functions()
    {
        string[] importers = [.. Repository.Sources("src")
            .Where(path => Imports(File.ReadAllText(path)))
            .Select(path => Path.GetRelativePath(Repository.Root, path))];

        Assert.NotEmpty(importers);
        Assert.All(importers, path => Assert.StartsWith("src/Coreutil.Core/Linux/LibC.", path, StringComparison.Ordinal));
    }

    private static bool IsListOfCommands(string folder) => folder.Split('/') is ["src", "Coreutil", "Applets", _, "Commands"];

    private static bool Imports(string source) =>
        source.Contains("LibraryImport", StringComparison.Ordinal) || source.Contains("DllImport", StringComparison.Ordinal);
}
