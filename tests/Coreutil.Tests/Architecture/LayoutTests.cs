namespace Coreutil.Tests.Architecture;

// The places of files, as in docs/internals/architecture.md.
public sealed class LayoutTests
{
    [Fact]
    public void Only_LibC_imports_native_functions()
    {
        string[] importers = [.. Repository.Sources("src")
            .Where(path => Imports(File.ReadAllText(path)))
            .Select(path => Path.GetRelativePath(Repository.Root, path))];

        Assert.NotEmpty(importers);
        Assert.All(importers, path => Assert.StartsWith("src/Coreutil.Core/Linux/LibC.", path, StringComparison.Ordinal));
    }

    private static bool Imports(string source) =>
        source.Contains("LibraryImport", StringComparison.Ordinal) || source.Contains("DllImport", StringComparison.Ordinal);
}
