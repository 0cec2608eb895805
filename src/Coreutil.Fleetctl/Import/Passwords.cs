using System.Text.RegularExpressions;

namespace Coreutil.Fleetctl.Import;

/// <summary>Decides which texts of a project may stand in a unit file.</summary>
internal sealed partial class Passwords
{
    /// <summary>A shorter password counts only as a whole word, because it occurs in other words by chance.</summary>
    private const int DistinctLength = 8;

    private const string SecretWord = "(pass(word|wd|phrase)?|pwd|secret|token|credentials?|salt|masterauth"
        + "|(api|access|secret|private|master|auth|encryption|license|pass)[-_.]?(key|code))";

    /// <summary>The beginning of a value that is no variable, path, option or switch.</summary>
    private const string Literal = """["']?(?!(true|false|yes|no|on|off)\b)[^\s"'$`/|&;>-]""";

    private readonly string[] _known;
    private readonly HashSet<string> _hosts;

    public Passwords(ComposeValue[] services)
    {
        _hosts = [.. services.Select(service => service.Name)];
        ComposeValue[] variables = [.. services.SelectMany(service => service["environment"].Entries).Where(one => one.IsSet)];
        var named = variables.Where(one => PasswordName().IsMatch(one.Name)).Select(one => one.RequiredText);
        var inUrls = variables.SelectMany(one => UrlPassword().Matches(one.RequiredText)).Select(url => url.Groups["password"].Value);

        // A password such as "postgres" cannot be told from the name of the image or of the service, which the files must have.
        var names = services.SelectMany(service => (service["image"].Text ?? "").Split('/', ':')).Concat(_hosts);
        string[] all = [.. named.Concat(inUrls).Where(value => !Switch().IsMatch(value))];
        _known = [.. all.Except(names)];
        var guessable = all.Except(_known).ToHashSet();
        Guessable = [.. variables.Where(one => PasswordName().IsMatch(one.Name) && guessable.Contains(one.RequiredText))];
    }

    /// <summary>The variables whose password is the name of an image or a service.</summary>
    public ComposeValue[] Guessable { get; }

    /// <summary>A password can have any name and any form, so a variable is harmless only if it has a well-known form.</summary>
    public bool IsHarmless(string name, string value)
    {
        if (Switch().IsMatch(value) || value.StartsWith("/run/secrets/", StringComparison.Ordinal))
        {
            return true;
        }

        if (SuspectName().IsMatch(name) || AreIn(value))
        {
            return false;
        }

        return _hosts.Contains(value) || (SettingName().IsMatch(name) && PlainValue().IsMatch(value));
    }

    /// <summary>Whether a command or an assignment has the password of a variable, or has a value where passwords usually stand.</summary>
    public bool AreIn(string text) =>
        _known.Any(password => Contains(text, password)) || UrlPassword().IsMatch(text) || UsualPlace().IsMatch(text);

    private static bool Contains(string text, string password)
    {
        // A plain word such as "shop" also names directories. A token in a path is still a password.
        text = PlainWord().IsMatch(password) ? FilePath().Replace(text, "") : text;
        for (int at = -1; (at = text.IndexOf(password, at + 1, StringComparison.Ordinal)) >= 0;)
        {
            int end = at + password.Length;
            bool beginsWord = at == 0 || !char.IsLetterOrDigit(text[at - 1]) || text.AsSpan(0, at) is [.., '-', _];
            bool endsWord = end == text.Length || !char.IsLetterOrDigit(text[end]);
            if (password.Length >= DistinctLength || (beginsWord && endsWord))
            {
                return true;
            }
        }

        return false;
    }

    [GeneratedRegex(@"^(|0|1|true|false|yes|no|on|off|none)\z", RegexOptions.IgnoreCase)]
    private static partial Regex Switch();

    [GeneratedRegex($"({SecretWord}|_pw|_auth|key|key_base)[_0-9]*$", RegexOptions.IgnoreCase)]
    private static partial Regex PasswordName();

    [GeneratedRegex("pass|pw|secret|token|key|salt|auth|cred|private|hook", RegexOptions.IgnoreCase)]
    private static partial Regex SuspectName();

    [GeneratedRegex("(^|_)(HOST(NAME)?|DOMAIN|PORT|USER(NAME)?|NAME|DB|DATABASE|P?[UG]ID|UMASK|TZ|TIMEZONE|LANG|ENV|MODE|TYPE|LEVEL|DIR)$")]
    private static partial Regex SettingName();

    [GeneratedRegex(@"^[\w./-]{1,64}\z")]
    private static partial Regex PlainValue();

    [GeneratedRegex(@"^[a-z]{1,12}\z")]
    private static partial Regex PlainWord();

    [GeneratedRegex("""(?<=^|[\s="'])\.{0,2}/[\w./-]+""")]
    private static partial Regex FilePath();

    /// <summary>A long name without a password is a token.</summary>
    [GeneratedRegex(@"://([^\s:/@]{0,256}:(?<password>[^\s@$][^\s@]{0,256})|(?<password>[\w-]{20,256}))@")]
    private static partial Regex UrlPassword();

    [GeneratedRegex(
        $$"""
        {{SecretWord}} ["']? (=|:\ ?) {{Literal}}
        | (^|\s) -[\w.-]{0,64} ({{SecretWord}}|-auth|-key|-pw) [\s=]+ {{Literal}}
        | \b(requirepass|bearer|authorization:\ ?\w+|identified\ by) \s+ {{Literal}}
        | (auth\.users|auth\.basic|authorization|[?&.]key) = {{Literal}}
        | \b(mysql|mariadb) .{0,256} \s (?-i:-p) {{Literal}}
        | \b(mongo|mongosh|mongodump|sqlcmd|sshpass|cqlsh|cypher-shell)\b .{0,256} \s -p \s* {{Literal}}
        | \bmosquitto_ .{0,256} \s (?-i:-P) \s* {{Literal}}
        | \b(redis|valkey|keydb)-cli .{0,256} \s -a \s+ {{Literal}}
        | \bcurl .{0,256} \s (-[a-z]{0,8}u|--user) [\s=]* [^\s:]{0,256} : {{Literal}}
        | \$(apr1|2[aby]|argon2\w{1,2})\$ | PRIVATE\ KEY-----
        """,
        RegexOptions.IgnoreCase | RegexOptions.IgnorePatternWhitespace | RegexOptions.Singleline | RegexOptions.ExplicitCapture)]
    private static partial Regex UsualPlace();
}
