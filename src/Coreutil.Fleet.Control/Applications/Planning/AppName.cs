namespace Coreutil.Fleet.Applications.Planning;

/// <summary>The name of an application. It begins those of units, and may stand in those of secrets, directories and hosts.</summary>
public static class AppName
{
    private const int Longest = 63;

    /// <summary>Returns the reason for a refusal, or null.</summary>
    public static string? WhyBad(string app)
    {
        bool isName = app.Length is > 0 and <= Longest && char.IsAsciiLetterOrDigit(app[0])
            && app.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_');
        return isName ? null : $"'{app}' is no name for an application: use a letter or digit, and up to {Longest - 1} more, - or _";
    }
}
