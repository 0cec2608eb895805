using System.Collections.Immutable;
using System.CommandLine;
using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Go;
using Coreutil.Core.Net;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl;

/// <summary>Creates the client for the given options. By default, it connects to the endpoints that the cluster publishes.</summary>
internal sealed class EtcdctlConnection(EtcdctlSession session, ParseResult parsed)
{
    private readonly AppletContext _context = session.Context;
    private readonly EtcdctlOptions _options = session.Options;

    private bool IsDebug => parsed.GetValue(_options.Debug);

    public async Task<EtcdctlClient> OpenAsync(CancellationToken cancel, TimeSpan? endpointTimeout = null)
    {
        var settings = await SettingsAsync(cancel);
        var api = Api();
        // If no time is left, this is not a connection error.
        cancel.ThrowIfCancellationRequested();
        // Do not replace a unix socket by published URLs. It was chosen because it gives more rights.
        if (parsed.GetValue(_options.NoSync) || settings.Endpoints.Any(UnixUrl.Is))
        {
            WriteEndpoints(settings.Endpoints);
            return Open(settings with { EndpointTimeout = endpointTimeout ?? settings.EndpointTimeout }, api);
        }

        Trace($"start to sync cluster using endpoints({Join(settings.Endpoints)})");
        using var given = Open(settings, api);
        try
        {
            (var published, api) = await EndpointSync.PublishedAsync(given.Http, api, cancel);
            if (published.IsEmpty)
            {
                throw NothingPublished(settings.Endpoints);
            }

            Trace($"got endpoints({Join(published)}) after sync");
            var synced = settings with { Endpoints = published, EndpointTimeout = endpointTimeout ?? settings.EndpointTimeout };
            var client = await OpenUsableAsync(synced, given.Http, api, cancel);
            WriteEndpoints(client.Http.Endpoints);
            return client;
        }
        catch (OperationCanceledException ended)
        {
            throw new SyncCanceledException(ended);
        }
        catch (EtcdUnavailableException unreachable)
        {
            throw new EtcdctlFailure(Text(unreachable) + NameIgnoredVariable(settings), EtcdctlExit.BadConnection);
        }
        catch (EtcdApiException refused)
        {
            throw EtcdctlFailure.Error($"{refused.Message} from {Join(settings.Endpoints)}", EtcdctlExit.ServerError);
        }
    }

    /// <summary>Creates a client for the endpoints as given. Only cluster-health uses it. There, unusable certificates count as a server error.</summary>
    public async Task<EtcdctlClient> OpenGivenAsync(CancellationToken cancel)
    {
        var settings = await SettingsAsync(cancel);
        WriteEndpoints(settings.Endpoints);
        try
        {
            return Open(settings, Api());
        }
        catch (EtcdctlFailure unusable)
        {
            throw new EtcdctlFailure($"Error:  {unusable.Message}", EtcdctlExit.ServerError);
        }
    }

    /// <summary>Creates a client for only this endpoint, regardless of other options.</summary>
    public async Task<EtcdctlClient> OpenAtAsync(string endpoint, CancellationToken cancel) =>
        Open(await SettingsAsync(cancel) with { Endpoints = EtcdctlEndpoints.ParseAll([endpoint]) }, Api());

    /// <summary>Prints the endpoints for --debug. As in upstream etcdctl, commands on users and roles print them twice.</summary>
    public void WriteEndpoints(ImmutableArray<Uri> endpoints) => Trace($"Cluster-Endpoints: {string.Join(", ", endpoints.Select(EtcdHttpClient.Show))}");

    /// <summary>Formats the error like upstream etcdctl: one line per endpoint, then an empty line.</summary>
    public static string Text(EtcdUnavailableException unreachable) => $"Error:  {Lines(unreachable)}\n\n";

    public static string Lines(EtcdUnavailableException unreachable) =>
        unreachable.Headline + string.Concat(unreachable.Errors.Select((error, number) => $"\nerror #{number}: {error}"));

    private static EtcdctlFailure NothingPublished(ImmutableArray<Uri> given) => new(
        "etcd cluster has no published client endpoints.\n"
            + $"Try '--no-sync' if you want to access non-published client endpoints({Join(given)}).\n"
            + "Error:  client: no endpoints available\n",
        EtcdctlExit.ServerError);

    /// <summary>A shell that is set up for etcdctl 3 has other variables for the certificates.</summary>
    private string NameIgnoredVariable(EtcdClientOptions settings)
    {
        bool lacksAuthority = settings.CaFile is null && _context.Variable("ETCDCTL_CACERT") is not null;
        bool lacksCertificate = settings.CertFile is null && _context.Variable("ETCDCTL_CERT") is not null;
        if (!lacksAuthority && !lacksCertificate)
        {
            return "";
        }

        return "etcdctl: this command of etcdctl 2 ignores ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY: "
            + "run etcdctl3, or set ETCDCTL_CA_FILE, ETCDCTL_CERT_FILE and ETCDCTL_KEY_FILE\n";
    }

    /// <summary>Returns a client for the published endpoints, or for the given ones if only these answer.</summary>
    private async Task<EtcdctlClient> OpenUsableAsync(
        EtcdClientOptions published, EtcdHttpClient given, ApiVersion api, CancellationToken cancel)
    {
        var client = Open(published, api);
        bool isUsable = false;
        try
        {
            isUsable = await EndpointSync.IsUsableAsync(client.Http, given, cancel);
            return isUsable ? client : Open(published with { Endpoints = given.Endpoints }, api);
        }
        finally
        {
            if (!isUsable)
            {
                client.Dispose();
            }
        }
    }

    /// <summary>Returns the API from the option or the variable.</summary>
    private ApiVersion Api()
    {
        string word = parsed.GetValue(_options.EtcdApi) is { Length: > 0 } given ? given : _context.Variable("ETCDCTL_API") ?? "";
        return ApiVersions.Parse(word) ?? throw EtcdctlFailure.BadArguments($"--etcd-api or ETCDCTL_API is {GoQuote.Quote(word)}, which is not {ApiVersions.Words}");
    }

    /// <summary>Returns the endpoints. The discovery domain has priority over all endpoint lists.</summary>
    private async Task<ImmutableArray<string>> EndpointsAsync(CancellationToken cancel)
    {
        if ((parsed.GetValue(_options.DiscoverySrv) is { Length: > 0 } given ? given : _context.Variable("ETCDCTL_DISCOVERY_SRV")) is not { } domain)
        {
            return EtcdctlEndpoints.Choose(Flag, _context.Variable);
        }

        try
        {
            return await SrvDiscovery.FindAsync(SrvResolver.OfSystem(_context.Time), domain, cancel);
        }
        catch (Exception failure) when (failure is SrvLookupException or FormatException)
        {
            throw EtcdctlFailure.BadArguments(failure.Message);
        }
    }

    private async Task<EtcdClientOptions> SettingsAsync(CancellationToken cancel)
    {
        string? File(Option<string> option, string variable) => parsed.GetValue(option) is { Length: > 0 } path ? path : _context.Variable(variable);
        string[] user = (File(_options.Username, "ETCDCTL_USERNAME") ?? "").Split(':', 2);
        string? password = user is [{ Length: > 0 }] ? await session.PasswordAsync("ETCDCTL_PASSWORD", "Password: ", cancel) : user is [_, var given] ? given : null;
        var settings = new EtcdClientOptions
        {
            Endpoints = EtcdctlEndpoints.ParseAll(await EndpointsAsync(cancel)),
            EndpointTimeout = parsed.GetValue(_options.Timeout),
            Username = user is [{ Length: > 0 } name, ..] ? name : null,
            Password = password,
            CaFile = File(_options.CaFile, "ETCDCTL_CA_FILE"),
            CertFile = File(_options.CertFile, "ETCDCTL_CERT_FILE"),
            KeyFile = File(_options.KeyFile, "ETCDCTL_KEY_FILE"),
            OnRequest = IsDebug ? WriteCurl : null,
        };
        foreach (string warning in settings.CertificateWarnings(_context.Time.GetUtcNow()))
        {
            _context.Error.WriteLine($"etcdctl: {warning}");
        }

        return settings;
    }

    /// <summary>Creates a client. The certificates are read now, and their errors have the texts of upstream etcdctl.</summary>
    private EtcdctlClient Open(EtcdClientOptions settings, ApiVersion api)
    {
        if (string.IsNullOrEmpty(settings.CertFile) != string.IsNullOrEmpty(settings.KeyFile))
        {
            throw EtcdctlFailure.BadArguments($"KeyFile and CertFile must both be present[key: {settings.KeyFile}, cert: {settings.CertFile}]");
        }

        if (((string?[])[settings.CertFile, settings.KeyFile, settings.CaFile]).FirstOrDefault(path => path is not null && !File.Exists(path)) is { } missing)
        {
            throw EtcdctlFailure.BadArguments($"open {missing}: {Permission.WhyNotFound(missing)}");
        }

        if (settings is { CertFile.Length: > 0, KeyFile.Length: > 0 } && (NoPem(settings.CertFile, "certificate") ?? NoPem(settings.KeyFile, "key")) is { } complaint)
        {
            throw EtcdctlFailure.BadArguments(complaint);
        }

        try
        {
            // Only coreutil's etcd opens sockets, and it has only v2.
            return new(new(settings), settings.Endpoints.All(UnixUrl.Is) ? ApiVersion.V2 : api, _context.Time);
        }
        catch (TlsFilesException failure)
        {
            throw EtcdctlFailure.BadArguments($"etcdctl: {failure.Message}");
        }
    }

    private static string? NoPem(string path, string what) =>
        TextFile.Read(path).Text.Contains("-----BEGIN ", StringComparison.Ordinal)
            ? null
            : $"tls: failed to find any PEM data in {what} input";

    private string? Flag(string name) =>
        _options.All.OfType<Option<string>>().Where(option => option.Name == "--" + name).Select(option => parsed.GetValue(option)).FirstOrDefault() is { Length: > 0 } value
            ? value
            : null;

    private void WriteCurl(EtcdRequest request, Uri endpoint)
    {
        string? body = WithoutPassword(request.Json) ?? (request.Form.IsDefault
            ? null
            : GoEscape.Form(request.Form));
        string data = body is null ? "" : $" -d {GoQuote.Quote(body)}";
        _context.Error.WriteLine($"cURL Command: curl{(UnixUrl.Is(endpoint) ? $" --unix-socket {endpoint.LocalPath}" : "")} -X {request.Method} {EtcdHttpClient.BaseOf(endpoint)}{request.PathAndQuery}{data}");
    }

    /// <summary>Removes the password, because the output may be stored in logs.</summary>
    private static string? WithoutPassword(string? json)
    {
        if (json is null || JsonNode.Parse(json) is not JsonObject fields || !fields.ContainsKey("password"))
        {
            return json;
        }

        fields["password"] = "***";
        return fields.ToJsonString();
    }

    private void Trace(string line)
    {
        if (IsDebug)
        {
            _context.Error.WriteLine(line);
        }
    }

    private static string Join(ImmutableArray<Uri> endpoints) => string.Join(',', endpoints.Select(EtcdHttpClient.Show));
}

/// <summary>The search for the cluster's endpoints was ended by --total-timeout or by the user.</summary>
internal sealed class SyncCanceledException(OperationCanceledException inner) : OperationCanceledException(inner.Message, inner);
