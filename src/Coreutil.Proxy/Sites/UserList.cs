using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Http;

namespace Coreutil.Proxy.Sites;

/// <summary>The secret of <c>RoutePassword=</c>: lines of <c>USER:PASSWORD</c>, where a password may be a bcrypt hash.</summary>
public sealed partial class UserList
{
    private const int BcryptLength = 60;

    private readonly Dictionary<string, string> _passwords = new(StringComparer.Ordinal);
    private readonly string? _anyHash;

    public UserList(string text)
    {
        foreach (var (index, line) in text.Split(["\r\n", "\n", "\r"], StringSplitOptions.TrimEntries).Index())
        {
            if (line.Length > 0 && line[0] != '#' && Add(line) is { } error)
            {
                Error = $"line {index + 1} {error}";
                _passwords.Clear();
                break;
            }
        }

        _anyHash = _passwords.Values.FirstOrDefault(Bcrypt().IsMatch);
    }

    /// <summary>Describes the first invalid line without its content, or is null. Such a list is empty.</summary>
    public string? Error { get; }

    public bool IsEmpty => _passwords.Count == 0;

    /// <summary>A user whose plain password can only have been meant as a hash, or null.</summary>
    public string? UserWithForeignHash => FindPlainUser(ForeignHash());

    /// <summary>A user whose plain password may have been meant as a hash, or null.</summary>
    public string? UserWithPossibleHash => FindPlainUser(PossibleHash());

    public bool HasBlankAtColon => _passwords.Any(login => char.IsWhiteSpace(login.Key[^1]) || char.IsWhiteSpace(login.Value[0]));

    /// <summary>A line looks like that of a .env file, or seems to end with a comment.</summary>
    public bool HasStrayText =>
        _passwords.Any(login => login.Key.Contains('=', StringComparison.Ordinal) || login.Value.Contains(" #", StringComparison.Ordinal));

    /// <param name="source">The client's address, by which its wrong guesses are counted.</param>
    internal async ValueTask<bool> AcceptsAsync(string user, string password, string source, Passwords hashes, CancellationToken cancel)
    {
        if (_passwords.TryGetValue(user, out string? stored))
        {
            return Bcrypt().IsMatch(stored)
                ? await hashes.VerifyAsync(password, stored, source, cancel)
                : CryptographicOperations.FixedTimeEquals(DigestOf(password), DigestOf(stored));
        }

        // An unknown user costs a hash too, so that the time reveals no names.
        if (_anyHash is not null)
        {
            await hashes.VerifyAsync($"{user}\n{password}", _anyHash, source, cancel);
        }

        return false;
    }

    private static byte[] DigestOf(string password) => SHA256.HashData(Encoding.UTF8.GetBytes(password));

    /// <summary>The cost 14 is Caddy's, and takes a second. All routes share one queue, which a higher one would block.</summary>
    [GeneratedRegex(@"\A\$2[aby]\$(0[4-9]|1[0-4])\$[./A-Za-z0-9]{53}\z")]
    private static partial Regex Bcrypt();

    [GeneratedRegex(@"\A(\$(2[a-z]?|apr1|[156y]|argon2[a-z]*)\$|\{S?SHA\})")]
    private static partial Regex AnyHash();

    /// <summary>
    /// A whole hash of crypt(5), LDAP or Django, also after a blank or a quote, and bcrypt in base64 as older Caddys print it.
    /// </summary>
    [GeneratedRegex("""
        \A[\s"']*(
            \$(2[abxy]|apr1|[1567PH]|g?y|sha1|scrypt|argon2[id]+|pbkdf2[\w-]*)\$\S{22,}
            | \{(S?SHA\d*|S?MD5|CRYPT)\}\S{13,}
            | pbkdf2_sha\d+\$\d+\$\S{22,}
            | JDJ[hi5]JD[A-Za-z0-9+/]{74}
        )
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex ForeignHash();

    /// <summary>The forms of <c>htpasswd -d</c>, whose last character has only four bits, of htdigest, and of nginx's schemes.</summary>
    [GeneratedRegex(@"\A((?=.*[A-Z])[./A-Za-z0-9]{12}[.26AEIMQUYcgkosw]|.+:[0-9a-f]{32}|\{[A-Z0-9]+\}.+)\z")]
    private static partial Regex PossibleHash();

    private string? FindPlainUser(Regex form) =>
        _passwords.FirstOrDefault(one => form.IsMatch(one.Value) && !Bcrypt().IsMatch(one.Value)).Key;

    /// <summary>Returns what is wrong with the line, or null.</summary>
    private string? Add(string line)
    {
        if (line.Split(':', 2) is not [{ Length: > 0 } user, { Length: > 0 } password])
        {
            return "is not USER:PASSWORD";
        }

        if (line.AsSpan().ContainsAny('\uFFFD', '\0'))
        {
            return "is not UTF-8";
        }

        // The following hashes would otherwise be the password itself.
        if (password is ['$', '$', ..] && AnyHash().IsMatch(password.AsSpan(1)))
        {
            return "has a hash with $$ for each $, as in a Compose file";
        }

        if (password.Length > BcryptLength && Bcrypt().IsMatch(password.AsSpan(0, BcryptLength)))
        {
            return "has more text after its hash, such as a quote, a comment or another user";
        }

        if (AnyHash().IsMatch(password) && !Bcrypt().IsMatch(password))
        {
            return "has another hash than bcrypt with a cost from 4 to 14, which 'htpasswd -nB USER' makes";
        }

        return _passwords.TryAdd(user, password) ? null : "repeats a user";
    }
}
