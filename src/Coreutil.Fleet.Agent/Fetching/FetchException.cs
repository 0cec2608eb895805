using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;

namespace Coreutil.Fleet.Fetching;

/// <summary>Its message may be published: it has no query of a URL and no words of a server, and is the same for the same cause.</summary>
public sealed class FetchException(string message, bool isFinal, Exception? inner = null) : IOException(message, inner)
{
    /// <summary>True if it is useless to try again soon.</summary>
    public bool IsFinal { get; } = isFinal;

    /// <summary>True if a new value of the login's secret can mend the failure. Another try then costs only one request.</summary>
    public bool IsWrongLogin { get; private init; }

    internal static FetchException WrongLogin(FetchItem item, string cause) =>
        new($"cannot fetch {item}: {cause}. Check the URL, and set the login with {Hint.Of("secret set", item.Login)}", isFinal: true)
        {
            IsWrongLogin = true,
        };

    internal static FetchException Final(FetchItem item, string cause, string nextStep, Exception? inner = null) =>
        new($"cannot fetch {item}: {cause}. {nextStep}", isFinal: true, inner);

    internal static FetchException Temporary(FetchItem item, string cause, string nextStep, Exception? inner = null) =>
        new($"cannot fetch {item}: {cause}. {nextStep}", isFinal: false, inner);

    internal static FetchException TooLarge(FetchItem item, string what, ulong limit) =>
        Final(item, $"{what} larger than the cache's limit of {limit} bytes", "Raise the limit, or fetch a smaller file");

    /// <summary>Quotes a name from an archive whose checksum is right. The result is short and has one line.</summary>
    internal static string Quote(string name)
    {
        const int Shown = 100;
        var characters = name.EnumerateRunes().Take(Shown).Select(rune => System.Text.Rune.IsControl(rune) ? "?" : rune.ToString());
        string start = string.Concat(characters);
        return start.Length < name.Length ? $"\"{start}...\"" : $"\"{start}\"";
    }
}
