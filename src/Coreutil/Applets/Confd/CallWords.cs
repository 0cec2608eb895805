using Coreutil.Confd.Settings;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;

namespace Coreutil.Applets.Confd;

/// <summary>The words of a call that are neither a flag nor its value.</summary>
internal static class CallWords
{
    /// <summary>Returns the backend of the form <c>confd BACKEND</c>, or null for upstream's form.</summary>
    public static string? BackendOf(IEnumerable<string> words) => words.FirstOrDefault(BackendNames.IsKnown);

    /// <summary>Names a stray word, with the likely mistake.</summary>
    public static string Describe(string word)
    {
        string hint = GoFlags.ParseBoolean(word) is null ? "" : $" (a switch takes its value as -name={word})";
        return $"the argument {GoQuote.Quote(word)} is neither a flag nor a backend{hint}";
    }
}
