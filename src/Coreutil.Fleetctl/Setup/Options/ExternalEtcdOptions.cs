using System.CommandLine;

namespace Coreutil.Fleetctl.Setup.Options;

/// <summary>The options for an existing etcd 3.</summary>
public class ExternalEtcdOptions
{
    public Option<string> Urls { get; } = new("--etcd") { Description = "use this etcd 3 in place of built-in members: URL,URL" };

    public Option<string> Authorities { get; } = new("--etcd-ca-file") { Description = "the CAs of that etcd's certificate" };

    public Option<string> Certificate { get; } = new("--etcd-cert-file") { Description = "the client certificate for that etcd" };

    public Option<string> Key { get; } = new("--etcd-key-file") { Description = "the private key of that certificate" };

    public Option<string> User { get; } = new("--etcd-user") { Description = "the user in that etcd" };

    public Option<string> Password { get; } = new("--etcd-password-file") { Description = "the file with that user's password" };

    public Option[] All => [Urls, Authorities, .. Credentials];

    public Option[] Credentials => [Certificate, Key, User, Password];

    /// <summary>Describes the first mistake that shows without the files, or returns null.</summary>
    public string? FindError(ParseResult parsed)
    {
        if (parsed.GetValue(Certificate) is null != parsed.GetValue(Key) is null)
        {
            return $"{Certificate.Name} and {Key.Name} go together";
        }

        string? user = parsed.GetValue(User);
        if (user is not null && (user.Length == 0 || user.Contains(':', StringComparison.Ordinal) || user.Any(char.IsControl)))
        {
            return $"{User.Name} takes only the name of the user, and {Password.Name} the password";
        }

        return ReadUrls(parsed)?.DefaultIfEmpty("").Select(FindErrorIn).FirstOrDefault(error => error is not null);
    }

    protected string[]? ReadUrls(ParseResult parsed) =>
        parsed.GetValue(Urls)?.Split([',', ' '], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    private static string? FindErrorIn(string word)
    {
        if (word.Contains('@', StringComparison.Ordinal))
        {
            return "--etcd takes no user or password in a URL: give --etcd-user and --etcd-password-file";
        }

        bool isValid = Uri.TryCreate(word, UriKind.Absolute, out var url) && url is { Scheme: "http" or "https", PathAndQuery: "/" };
        return isValid ? null : $"--etcd {word} is no client URL of etcd, such as https://10.0.0.9:2379";
    }
}
