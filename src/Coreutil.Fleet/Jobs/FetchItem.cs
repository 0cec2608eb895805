using System.Collections.Immutable;
using System.Text;

namespace Coreutil.Fleet.Jobs;

/// <summary>One line <c>Fetch=URL sha256:SUM [OPTION=VALUE]...</c>.</summary>
/// <param name="Sha256">64 hexadecimal digits in lower case.</param>
public sealed record FetchItem(Uri Url, string Sha256)
{
    /// <summary>The lowest revision of a fleetd that knows the options.</summary>
    public const int RevisionOfOptions = 5;

    public const int MaxNameBytes = 255;

    private const string Form = "an http or https URL without a user or password, followed by a space, sha256: and 64 hexadecimal digits";
    private const string SumPrefix = "sha256:";
    private const int SumDigits = 64;
    private const int WordsBeforeOptions = 2;

    public static ImmutableArray<string> Formats { get; } =
        ["tar", "tar.gz", "tar.xz", "tar.zst", "tar.bz2", "zip", "gz", "xz", "zst", "bz2", "file"];

    /// <summary>One of <see cref="Formats"/>. Null: the name in the URL decides.</summary>
    public string? Format { get; init; }

    /// <summary>The place of the files below <c>$FETCH_DIRECTORY</c>, or null.</summary>
    public string? Subdirectory { get; init; }

    /// <summary>The name of the secret with the login for the server, or null.</summary>
    public string? Login { get; init; }

    /// <summary>The last part of the URL's path, or "download" if that is no name for a file.</summary>
    public string FileName
    {
        get
        {
            string name = Uri.UnescapeDataString(Path.GetFileName(Url.AbsolutePath));
            bool isUsable = name is not ("" or "." or "..")
                && !name.Any(character => character == '/' || char.IsControl(character))
                && Encoding.UTF8.GetByteCount(name) <= MaxNameBytes;
            return isUsable ? name : "download";
        }
    }

    /// <summary>The first bytes cannot tell, because a .jar must stay whole. Stored units expect that other endings stay packed.</summary>
    public string FormatByName => FileName.ToLowerInvariant().Split('.') switch
    {
        [_, .., "tar", "gz"] or [_, .., "tgz"] => "tar.gz",
        [_, .., "zip"] => "zip",
        _ => "file",
    };

    /// <summary>Returns null for an invalid line. A password in the URL is refused because unit files are not secret.</summary>
    public static FetchItem? Parse(string text) => Read(text).Item;

    /// <summary>Continues a sentence about the line. It quotes nothing, because the line may have a password.</summary>
    public static string? FindError(string text) => Read(text).Error;

    /// <summary>Also works on a line whose specifiers are not expanded.</summary>
    public static bool HasOptions(string line) => XFleetSyntax.Words(line).Skip(WordsBeforeOptions).Any(IsOption);

    /// <summary>The URL for messages. It lacks the query, because that can hold a token.</summary>
    public override string ToString() => Url.GetComponents(UriComponents.SchemeAndServer | UriComponents.Path, UriFormat.UriEscaped);

    private static bool IsOption(string word) => word.Split('=', 2) is ["format" or "dir" or "login", _];

    private static (FetchItem? Item, string? Error) Read(string text)
    {
        if (XFleetSyntax.Words(text) is not [var address, var checksum, .. var words] || ParseSource(address, checksum) is not { } source)
        {
            return (null, $"is not {Form}");
        }

        if (!words.All(IsOption))
        {
            return (null, "has a word after the checksum that is not format=FORMAT, dir=PATH or login=SECRET");
        }

        var options = words.Select(word => word.Split('=', 2)).ToLookup(pair => pair[0], pair => pair[1].Trim('"'));
        if (options.FirstOrDefault(values => values.Count() > 1) is { } repeated)
        {
            return (null, $"has {repeated.Key}= more than once: remove all but one");
        }

        var item = source with
        {
            Format = options["format"].FirstOrDefault(),
            Subdirectory = options["dir"].FirstOrDefault()?.TrimEnd('/'),
            Login = options["login"].FirstOrDefault(),
        };
        return item.FindErrorInOptions() is { } error ? (null, error) : (item, null);
    }

    private static FetchItem? ParseSource(string address, string checksum)
    {
        string sum = checksum.StartsWith(SumPrefix, StringComparison.OrdinalIgnoreCase) ? checksum[SumPrefix.Length..] : "";
        if (sum.Length != SumDigits || !sum.All(char.IsAsciiHexDigit))
        {
            return null;
        }

        if (!Uri.TryCreate(address, UriKind.Absolute, out var url) || url.Scheme is not ("http" or "https") || url.UserInfo.Length > 0)
        {
            return null;
        }

        return new FetchItem(url, sum.ToLowerInvariant());
    }

    private static bool IsPlainName(string name) =>
        name is not ("" or "." or "..") && name.All(letter => char.IsLetterOrDigit(letter) || letter is '.' or '_' or '-' or '+' or '@');

    private string? FindErrorInOptions()
    {
        if (Format is not null && !Formats.Contains(Format))
        {
            return $"has a format= that is none of {string.Join(", ", Formats)}";
        }

        if (Subdirectory is not null && !Subdirectory.Split('/').All(IsPlainName))
        {
            return "has a dir= that is not a relative path such as lib/app, with letters, digits and ._-+@ and without \".\" or \"..\"";
        }

        return Login is null || SecretVersion.IsName(Login) ? null : $"has a login= that is not {SecretVersion.FormOfName}";
    }
}
