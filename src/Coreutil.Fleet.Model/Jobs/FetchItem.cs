using System.Collections.Immutable;
using System.Text;
using Coreutil.Core.Packing;
using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Fleet.Jobs;

/// <summary>One line <c>Fetch=URL sha256:SUM [OPTION=VALUE]...</c>.</summary>
/// <param name="Sha256">64 hexadecimal digits in lower case.</param>
public sealed record FetchItem(Uri Url, string Sha256)
{
    /// <summary>Begins the address of a file that the members keep. Its name follows.</summary>
    public const string UploadPrefix = $"{UploadScheme}:";

    public const int SumDigits = 64;

    public const int MaxNameBytes = 255;

    private const string Form = "an http or https URL without a user or password, followed by a space, sha256: and 64 hexadecimal digits";
    private const string SumPrefix = "sha256:";
    private const string UploadScheme = "cluster";
    public static ImmutableArray<string> Formats { get; } =
    [
        PackedFormat.Tar.Ending,
        .. PackedFormat.Compressions.Select(format => $"tar.{format.Ending}"),
        PackedFormat.Zip.Ending,
        .. PackedFormat.Compressions.Select(format => format.Ending),
        "file",
    ];

    /// <summary>One of <see cref="Formats"/>. Null: the name in the URL decides.</summary>
    public string? Format { get; init; }

    /// <summary>The place of the files below <c>$FETCH_DIRECTORY</c>, or null.</summary>
    public string? Subdirectory { get; init; }

    /// <summary>The name of the secret with the login for the server, or null.</summary>
    public string? Login { get; init; }

    public bool IsUpload => Url.Scheme == UploadScheme;

    /// <summary>The last part of the URL's path, or "download" if that is no name for a file.</summary>
    public string FileName =>
        Uri.UnescapeDataString(Path.GetFileName(Url.AbsolutePath)) is var name && IsFileName(name) ? name : "download";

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

    /// <summary>Also works on a line with specifiers in its options.</summary>
    public static FetchItem? ParseWithoutOptions(string line) =>
        XFleetSyntax.Words(line) is [var address, var checksum, ..] ? ParseSource(address, checksum) : null;

    /// <summary>Returns the files of an uploaded image, each once.</summary>
    public static IEnumerable<FetchItem> UploadsOf(PinnedImage? image) =>
        image?.Uploads.Distinct().Select(sum => new FetchItem(new($"{UploadPrefix}{image.Name.Path}.image"), sum)) ?? [];

    /// <summary>The URL for messages. It lacks the query, because that can hold a token.</summary>
    public override string ToString() =>
        IsUpload ? UploadPrefix + FileName : Url.GetComponents(UriComponents.SchemeAndServer | UriComponents.Path, UriFormat.UriEscaped);

    internal static bool IsFileName(string name) => name is not ("" or "." or "..")
        && !name.Any(character => character == '/' || char.IsControl(character))
        && Encoding.UTF8.GetByteCount(name) <= MaxNameBytes;

    private static bool IsOption(string word) => word.Split('=', 2) is ["format" or "dir" or "login", _];

    private static (FetchItem? Item, string? Error) Read(string text)
    {
        if (LocalFetch.Parse(text) is not null)
        {
            return (null, "names a local path, which only coreutil's fleetctl can upload");
        }

        if (XFleetSyntax.Words(text) is not [var address, var checksum, .. var words] || ParseSource(address, checksum) is not { } source)
        {
            return (null, $"is not {Form}, or a path that begins with ./");
        }

        if (!words.All(IsOption))
        {
            return (null, source.IsUpload
                ? "has a word after the path that is not format=FORMAT or dir=PATH: put a path with blanks into double quotes"
                : "has a word after the checksum that is not format=FORMAT, dir=PATH or login=SECRET");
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

        if (!Uri.TryCreate(address, UriKind.Absolute, out var url) || url.UserInfo.Length > 0)
        {
            return null;
        }

        return url.Scheme is "http" or "https" or UploadScheme ? new FetchItem(url, sum.ToLowerInvariant()) : null;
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

        if (IsUpload && Login is not null)
        {
            return "has a login=, which only a URL needs: remove it";
        }

        return Login is null || SecretVersion.IsName(Login) ? null : $"has a login= that is not {SecretVersion.FormOfName}";
    }
}
