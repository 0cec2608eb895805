using System.CommandLine;
using Coreutil.Applets.Membership;
using Coreutil.Cluster.Join;
using Coreutil.Core.Files;

namespace Coreutil.Applets.Setup;

/// <summary>The options for an existing etcd 3.</summary>
internal sealed class EtcdOptions
{
    private readonly Option<string> _urls = new("--etcd") { Description = "use this etcd 3 in place of built-in members: URL,URL" };
    private readonly Option<string> _authorities = new("--etcd-ca-file") { Description = "the CAs of that etcd's certificate" };
    private readonly Option<string> _certificate = new("--etcd-cert-file") { Description = "the client certificate for that etcd" };
    private readonly Option<string> _key = new("--etcd-key-file") { Description = "the private key of that certificate" };
    private readonly Option<string> _user = new("--etcd-user") { Description = "the user in that etcd" };
    private readonly Option<string> _password = new("--etcd-password-file") { Description = "the file with that user's password" };

    public Option[] All => [_urls, _authorities, .. Credentials];

    public Option[] Credentials => [_certificate, _key, _user, _password];

    /// <summary>Reads the files that the options name.</summary>
    /// <exception cref="WrongOptionException">An option is wrong.</exception>
    public EtcdChoices Read(ParseResult parsed)
    {
        if (parsed.GetValue(_certificate) is null != parsed.GetValue(_key) is null)
        {
            throw new WrongOptionException($"{_certificate.Name} and {_key.Name} go together");
        }

        string? user = parsed.GetValue(_user);
        if (user is not null && (user.Length == 0 || user.Contains(':', StringComparison.Ordinal) || user.Any(char.IsControl)))
        {
            throw new WrongOptionException($"{_user.Name} takes only the name of the user, and {_password.Name} the password");
        }

        string? password = ReadFile(parsed, _password)?.TrimEnd('\n');
        if (password is not null && (password.Length == 0 || password.Any(char.IsControl)))
        {
            throw new WrongOptionException($"{parsed.GetValue(_password)} must have the password as its only line");
        }

        string? urls = parsed.GetValue(_urls) is { } text ? ReadUrls(text) : null;
        return new(urls, ReadFile(parsed, _authorities), ReadFile(parsed, _certificate), ReadFile(parsed, _key), user, password);
    }

    private static string ReadUrls(string text)
    {
        string[] words = text.Split([',', ' '], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        return string.Join(',', words.DefaultIfEmpty("").Select(ReadUrl));
    }

    private static string ReadUrl(string word)
    {
        if (word.Contains('@', StringComparison.Ordinal))
        {
            throw new WrongOptionException("--etcd takes no user or password in a URL: give --etcd-user and --etcd-password-file");
        }

        return Uri.TryCreate(word, UriKind.Absolute, out var url) && url is { Scheme: "http" or "https", PathAndQuery: "/" }
            ? url.GetLeftPart(UriPartial.Authority)
            : throw new WrongOptionException($"--etcd {word} is no client URL of etcd, such as https://10.0.0.9:2379");
    }

    private static string? ReadFile(ParseResult parsed, Option<string> option)
    {
        try
        {
            return parsed.GetValue(option) is { } path ? TextFile.Read(path).Text : null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new WrongOptionException($"{option.Name} {parsed.GetValue(option)}: {failure.Reason()}", failure);
        }
    }
}
