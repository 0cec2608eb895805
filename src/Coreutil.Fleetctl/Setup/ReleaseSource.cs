using System.Net;
using System.Text;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Net;
using Coreutil.Fleetctl.Shipping;

namespace Coreutil.Fleetctl.Setup;

/// <summary>The directory that <c>--release</c> names, on this computer or on a web server. Downloads last until its disposal.</summary>
internal sealed class ReleaseSource : IDisposable
{
    public const int LargestText = 1 << 16;

    private const long LargestArchive = 500_000_000;
    private const string Expected = "check that this is the place of a signed release, and that its upload is complete";

    private readonly AppletContext _context;
    private readonly Uri? _url;
    private DirectoryInfo? _downloads;

    /// <exception cref="ReleaseException">The value begins like a URL, and is none.</exception>
    public ReleaseSource(string value, AppletContext context)
    {
        _context = context;
        Location = value;
        if (!value.Contains("://", StringComparison.Ordinal) || Directory.Exists(value))
        {
            return;
        }

        if (!Uri.TryCreate(value, UriKind.Absolute, out _url) || _url.Scheme is not ("http" or "https") || _url.Query.Length > 0)
        {
            throw new ReleaseException("--release takes a URL with http or https and no query. In its password, write @ as %40");
        }

        if (_url.AbsolutePath.EndsWith(".tar.gz", StringComparison.Ordinal))
        {
            throw new ReleaseException("--release takes the URL of the release's directory: leave out the name of the archive");
        }

        Location = _url.GetComponents(UriComponents.SchemeAndServer | UriComponents.Path, UriFormat.UriEscaped).TrimEnd('/');
    }

    /// <summary>The directory, or its URL without the login, so a message may show it.</summary>
    public string Location { get; }

    public bool IsUrl => _url is not null;

    /// <summary>The network can change what it delivers.</summary>
    public bool IsPlainHttp => _url?.Scheme == "http";

    public string Describe(string name) => $"{Location.TrimEnd('/')}/{name}";

    /// <summary>Returns where a file is on this computer, once <see cref="OpenAsync"/> has brought it.</summary>
    public string PathOf(string name)
    {
        if (!IsUrl)
        {
            return Path.Combine(Location, name);
        }

        _downloads ??= Directory.CreateTempSubdirectory("fleetctl-release-");
        return Path.Combine(_downloads.FullName, name);
    }

    /// <summary>Returns a small file.</summary>
    /// <exception cref="ReleaseException">It is missing or too large.</exception>
    public async Task<byte[]> ReadAsync(string name, CancellationToken cancel)
    {
        await using var file = await BringAsync(name, LargestText, cancel);
        byte[] bytes = new byte[file.Length];
        await file.ReadExactlyAsync(bytes, cancel);
        return bytes;
    }

    /// <summary>Opens an archive.</summary>
    /// <exception cref="ReleaseException">It is missing or too large.</exception>
    public Task<FileStream> OpenAsync(string name, CancellationToken cancel) => BringAsync(name, LargestArchive, cancel);

    public void Dispose() => _downloads?.Delete(recursive: true);

    private async Task<FileStream> BringAsync(string name, long limit, CancellationToken cancel)
    {
        try
        {
            if (IsUrl)
            {
                await DownloadAsync(name, limit, cancel);
            }

            return new FileInfo(PathOf(name)).Length > limit ? throw TooLarge(name, limit) : File.OpenRead(PathOf(name));
        }
        catch (InputTooLargeException)
        {
            throw TooLarge(name, limit);
        }
        catch (FileNotFoundException missing)
        {
            throw new ReleaseException($"{Describe(name)} does not exist: {Expected}", missing);
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException or UnauthorizedAccessException)
        {
            // The inner exception has the cause, such as a certificate that is not trusted.
            string reason = failure.GetBaseException().Reason();
            throw new ReleaseException($"cannot read {Describe(name)} ({reason}): check --release, and run the command again", failure);
        }
        catch (TimeoutException silent)
        {
            throw new ReleaseException($"{Describe(name)} has sent nothing for a minute: run the command again", silent);
        }
    }

    private async Task DownloadAsync(string name, long limit, CancellationToken cancel)
    {
        using var source = new WebFile(new(Describe(name)), (ulong)limit, _context.Time) { LogIn = LogIn };
        var response = await source.RequestAsync(cancel);
        if (response.StatusCode != HttpStatusCode.OK)
        {
            string advice = response.StatusCode == HttpStatusCode.NotFound ? Expected : "check the URL, and run the command again";
            throw new ReleaseException($"the server answers {Describe(name)} with the status {(int)response.StatusCode}: {advice}");
        }

        await using var file = File.Create(PathOf(name));
        using var step = _context.Progress?.Begin(
            () => Parcel.Describe($"Downloading {name}", source.Received, Math.Max(source.Received, source.Expected)));
        while (await source.ReadAsync(cancel) is { IsEmpty: false } piece)
        {
            await file.WriteAsync(piece, cancel);
        }
    }

    private void LogIn(HttpRequestMessage request)
    {
        if (_url!.UserInfo.Length > 0)
        {
            byte[] login = Encoding.UTF8.GetBytes(Uri.UnescapeDataString(_url.UserInfo));
            request.Headers.Authorization = new("Basic", Convert.ToBase64String(login));
        }
    }

    private ReleaseException TooLarge(string name, long limit) =>
        new($"{Describe(name)} has more than {limit} bytes, so it is no file of a release: {Expected}");
}
