namespace Coreutil.Confd.Templates;

/// <summary>
/// The limits of a template. They are far above the needs of configuration files. They end templates that would run forever or use all memory.
/// </summary>
internal static class Limits
{
    /// <summary>The maximum number of steps, about ten seconds of work. Visited nodes, loop iterations and the results of functions count as steps.</summary>
    public const long MostSteps = 100_000_000;

    /// <summary>The maximum number of steps of all regular expressions. They take several for each byte of the longest text.</summary>
    public const long MostRegexpSteps = 1_000_000_000;

    /// <summary>The maximum size in bytes of a function's result. Each takes two bytes of memory.</summary>
    public const int LongestText = 64 * 1024 * 1024;

    /// <summary>The maximum size in bytes of a template's output.</summary>
    public const int LongestOutput = 64 * 1024 * 1024;

    /// <summary>The maximum memory in bytes of all values that a template holds at one time.</summary>
    public const int MostHeld = 1024 * 1024 * 1024;

    /// <summary>The maximum number of elements in a list that a function creates.</summary>
    public const int LongestList = 10_000_000;

    /// <exception cref="FunctionException">The text is too long.</exception>
    public static void CheckText(long length)
    {
        if (length > LongestText)
        {
            throw new FunctionException($"text of more than {LongestText} bytes");
        }
    }

    /// <exception cref="FunctionException">The list is too long.</exception>
    public static void CheckList(Int128 count, string what)
    {
        if (count > LongestList)
        {
            throw new FunctionException($"{what} of more than {LongestList} {(what == "seq" ? "numbers" : "parts")}");
        }
    }

    /// <summary>Returns the number of steps that a function's result counts as.</summary>
    public static long CostOf(Value made) => made.Data switch
    {
        string text => text.Length / 16,
        GoSlice slice => slice.Length,
        GoMap map => map.Count,
        _ => 0,
    };
}
