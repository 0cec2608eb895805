namespace Coreutil.Fleetctl.Shipping;

/// <summary>Recognizes what a Mac leaves in a project.</summary>
internal static class MacFiles
{
    public const int HeaderBytes = 8;

    /// <summary>A class of Java begins like a universal binary, but has its version in place of the number of architectures.</summary>
    private const byte FirstJavaVersion = 45;

    public static bool IsOfFinder(string name) => name is ".DS_Store" or ['.', '_', ..];

    /// <summary>True if the name has a separate accent, voicing mark of kana, or vowel of Hangul, as the Finder writes them.</summary>
    public static bool IsDecomposed(string name) =>
        name.Any(letter => letter is (>= '\u0300' and <= '\u036F') or '\u3099' or '\u309A' or (>= '\u1161' and <= '\u1175'));

    /// <summary>True for the beginning of a program or library in the format Mach-O.</summary>
    public static bool IsProgram(ReadOnlySpan<byte> header) =>
        header is [0xCE or 0xCF, 0xFA, 0xED, 0xFE, ..] or [0xCA, 0xFE, 0xBA, 0xBE or 0xBF, 0, 0, 0, > 0 and < FirstJavaVersion, ..];
}
