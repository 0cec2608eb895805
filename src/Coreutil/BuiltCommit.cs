namespace Coreutil;

/// <summary>The commit from which this program was built. Coreutil.csproj embeds it.</summary>
internal static class BuiltCommit
{
    /// <summary>Returns the full hash, or "unknown".</summary>
    public static string Read()
    {
        using var reader = new StreamReader(typeof(BuiltCommit).Assembly.GetManifestResourceStream("commit")!);
        return reader.ReadToEnd().Trim();
    }
}
