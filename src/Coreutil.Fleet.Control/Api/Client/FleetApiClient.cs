using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Text.Json;
using Coreutil.Core.Net;
using Coreutil.Core.Releases;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Releases;
using Coreutil.Fleet.Reservations.Queue;
using Coreutil.Fleet.Uploads;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Api.Client;

/// <summary>Connection settings that are not part of the API's address.</summary>
public sealed record FleetApiConnection
{
    public string? CaFile { get; init; }

    public string? CertFile { get; init; }

    public string? KeyFile { get; init; }

    /// <summary>Opens a tunnel to a socket path or to <c>host:port</c> instead of a direct connection. Null: connect directly.</summary>
    public Func<string, Stream>? Open { get; init; }
}

/// <summary>The v1 API over a unix socket or TCP.</summary>
public sealed partial class FleetApiClient : IFleetApi, IGuardedApi, IDisposable
{
    /// <summary>A POST that is only a question.</summary>
    private const string AdmissionPath = "x-admission";

    private const string UnknownResult =
        "The connection broke, so the result is unknown: see 'fleetctl history --changes' before you repeat it.";

    private readonly HttpClient _http;
    private readonly ChangeSender _changes;
    private readonly Uri _base;
    private readonly Uri _endpoint;
    private readonly bool _hasTunnel;
    private readonly string _ticketId = Guid.NewGuid().ToString("N");

    /// <param name="endpoint"><c>unix:///path</c>, <c>http://host:port</c> or <c>https://host:port</c>.</param>
    /// <param name="connection">The TLS files and an optional tunnel.</param>
    /// <exception cref="FleetApiException">The TLS files cannot be used.</exception>
    public FleetApiClient(Uri endpoint, FleetApiConnection? connection = null)
    {
        connection ??= new();
        _hasTunnel = connection.Open is not null;
        string? socket = endpoint.Scheme is "unix" or "file" ? endpoint.LocalPath : null;
        _endpoint = socket is null ? endpoint : new Uri($"unix://{socket}");
        SocketsHttpHandler handler;
        try
        {
            handler = EtcdTls.CreateHandler(
                new() { Endpoints = [], CaFile = connection.CaFile, CertFile = connection.CertFile, KeyFile = connection.KeyFile }, Opening(connection, socket));
        }
        catch (TlsFilesException unusable)
        {
            throw new FleetApiException(unusable.Message, unusable);
        }

        // Upstream fleet uses this host name for unix sockets, and its error messages contain it.
        _base = socket is null ? endpoint : new Uri("http://domain-sock");
        handler.Expect100ContinueTimeout = FileRequests.ConsentPatience;
        _changes = new(handler);
        _http = new HttpClient(handler, disposeHandler: true) { Timeout = Timeout.InfiniteTimeSpan };
    }

    public Func<CancellationToken, Task> BeforeChange { get; set; } = _ => Task.CompletedTask;

    public async Task<RunningRelease[]> ListReleasesAsync(CancellationToken cancel) => await ReadAvailabilityAsync(cancel) is { } answer
        ? [new("the machine of this fleetd", answer.Version ?? PreviousRelease.VersionOfFleetd(answer.IsolatesPreviews))]
        : [];

    public async Task<ImmutableArray<MachineEntry>> ListMachinesAsync(CancellationToken cancel) =>
        await ListAsync("machines", "machines", ReadMachine, cancel);

    public async Task<ImmutableArray<UnitEntry>> ListUnitsAsync(CancellationToken cancel) => await ListAsync("units", "units", ReadUnit, cancel);

    public async Task<ImmutableArray<UnitStateEntry>> ListStatesAsync(CancellationToken cancel) => await ListAsync("state", "states", ReadState, cancel);

    public async Task<ImmutableArray<UnitStateEntry>> FindStatesAsync(string name, CancellationToken cancel) =>
        await ListAsync($"state?unitName={Uri.EscapeDataString(name)}", "states", ReadState, cancel);

    public async Task<UnitEntry?> FindUnitAsync(string name, CancellationToken cancel)
    {
        using var reply = await SendAsync(HttpMethod.Get, $"units/{Uri.EscapeDataString(name)}", null, cancel);
        return await IsFoundAsync(reply, cancel) ? await ReadJsonAsync(reply, ReadUnit, cancel) : null;
    }

    public async Task PutUnitAsync(string name, string desiredState, ImmutableArray<UnitOption>? options, CancellationToken cancel)
    {
        byte[] body = FleetJson.UnitRequest(name, desiredState, options);
        var content = new ByteArrayContent(body) { Headers = { ContentType = new MediaTypeHeaderValue("application/json") } };
        using var reply = await SendAsync(HttpMethod.Put, $"units/{Uri.EscapeDataString(name)}", content, cancel);
        await EnsureSuccessAsync(reply, cancel);
    }

    public async Task<bool> StopLoadedAsync(string name, CancellationToken cancel)
    {
        using var reply = await SendAsync(HttpMethod.Post, $"x-units/{Uri.EscapeDataString(name)}/stop", null, cancel);
        return await IsFoundAsync(reply, cancel);
    }

    public async Task<bool> DeleteUnitAsync(string name, CancellationToken cancel)
    {
        using var reply = await SendAsync(HttpMethod.Delete, $"units/{Uri.EscapeDataString(name)}", null, cancel);
        return await IsFoundAsync(reply, cancel);
    }

    public async Task<(string Text, int ExitCode)?> ReadStatusAsync(string name, string machineId, CancellationToken cancel)
    {
        using var reply = await SendAsync(HttpMethod.Get, PathOnMachine(name, "status", machineId), null, cancel);
        if (!await IsOfferedAsync(reply, cancel))
        {
            return null;
        }

        string text = await reply.Content.ReadAsStringAsync(cancel);
        bool hasCode = reply.Headers.TryGetValues("X-Exit-Code", out var codes);
        return (text, hasCode && int.TryParse(codes!.First(), NumberStyles.None, CultureInfo.InvariantCulture, out int code) ? code : 0);
    }

    public async Task<IAsyncEnumerable<string>?> OpenJournalAsync(string name, string machineId, JournalQuery query, CancellationToken cancel)
    {
        string path = PathOnMachine(name, "journal", machineId) + string.Create(
            CultureInfo.InvariantCulture,
            $"&lines={query.Lines}&follow={(query.IsFollowing ? "true" : "false")}&since={query.Since?.ToUnixTimeSeconds()}");
        path += query.Until is { } until ? $"&until={until.ToUnixTimeSeconds()}" : "";
        var reply = await SendAsync(HttpMethod.Get, query.IsJson ? $"{path}&output=json" : path, null, cancel);
        try
        {
            if (await IsOfferedAsync(reply, cancel))
            {
                return ReadLinesAsync(reply, cancel);
            }
        }
        catch
        {
            reply.Dispose();
            throw;
        }

        reply.Dispose();
        return null;
    }

    public async Task<Departure?> FindDepartureAsync(string name, CancellationToken cancel)
    {
        using var reply = await SendAsync(HttpMethod.Get, $"x-units/{Uri.EscapeDataString(name)}/departure", null, cancel);
        return await IsFoundAsync(reply, cancel) ? RegistryJson.ReadDeparture(await reply.Content.ReadAsStringAsync(cancel)) : null;
    }

    public async Task<bool> RestartOnAsync(string name, string machineId, CancellationToken cancel)
    {
        using var reply = await SendAsync(HttpMethod.Post, PathOnMachine(name, "restart", machineId), null, cancel);
        return await IsOfferedAsync(reply, cancel);
    }

    public async Task<PlacementReport?> ExplainAsync(string name, CancellationToken cancel)
    {
        using var reply = await SendAsync(HttpMethod.Get, $"x-units/{Uri.EscapeDataString(name)}/why", null, cancel);
        return await IsOfferedAsync(reply, cancel) ? await ReadJsonAsync(reply, FleetJson.ReadReport, cancel) : null;
    }

    public async Task<ClusterOverview?> ReadOverviewAsync(CancellationToken cancel)
    {
        using var reply = await SendAsync(HttpMethod.Get, "x-overview", null, cancel);
        try
        {
            return await IsOfferedAsync(reply, cancel) ? JsonSerializer.Deserialize(await reply.Content.ReadAsByteArrayAsync(cancel), OverviewJson.Default.ClusterOverview) : null;
        }
        catch (Exception broken) when (broken is JsonException or HttpRequestException)
        {
            throw new FleetApiException($"the answer of {_endpoint} is incomplete or invalid: {broken.Message}", broken);
        }
    }

    public async Task<AbsenceReport?> FindAbsencesAsync(CancellationToken cancel)
    {
        using var reply = await SendAsync(HttpMethod.Get, "x-absences", null, cancel);
        return await IsOfferedAsync(reply, cancel) ? await ReadJsonAsync(reply, FleetJson.ReadAbsences, cancel) : null;
    }

    public async Task<bool> ForgetMachineAsync(string machineId, CancellationToken cancel)
    {
        using var reply = await SendAsync(HttpMethod.Delete, $"x-machines/{Uri.EscapeDataString(machineId)}", null, cancel);
        return await IsOfferedAsync(reply, cancel);
    }

    public async Task<bool> AdoptRegistryAsync(CancellationToken cancel)
    {
        using var reply = await SendAsync(HttpMethod.Post, "x-registry/adopt", null, cancel);
        return await IsOfferedAsync(reply, cancel);
    }

    /// <summary>Sends a request of the dashboard, and returns any answer. The page does not wait, so it needs no ticket.</summary>
    /// <param name="target">The escaped path after <c>/fleet/v1/</c>, with its query.</param>
    public Task<HttpResponseMessage> PassAsync(HttpMethod method, string target, HttpContent? content, CancellationToken cancel) =>
        SendAsync(method, target, content, cancel, hasTicket: false);

    public void Dispose()
    {
        _http.Dispose();
        _changes.Dispose();
    }

    /// <summary>Returns how to open a connection, or null for the default.</summary>
    private static Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>>? Opening(FleetApiConnection connection, string? socket) => connection.Open is { } open
        ? (to, _) => ValueTask.FromResult(open(socket ?? $"{to.DnsEndPoint.Host}:{to.DnsEndPoint.Port.ToString(CultureInfo.InvariantCulture)}"))
        : socket is not null ? (_, cancel) => UnixSocket.ConnectAsync(socket, cancel) : null;

    private static async IAsyncEnumerable<string> ReadLinesAsync(HttpResponseMessage reply, [EnumeratorCancellation] CancellationToken cancel)
    {
        using (reply)
        {
            using var reader = new StreamReader(await reply.Content.ReadAsStreamAsync(cancel));
            while (await reader.ReadLineAsync(cancel) is { } line)
            {
                yield return line;
            }
        }
    }

    /// <summary>
    /// False if the fleetd does not offer this path. Upstream fleetd answers 404 without a message. coreutil's fleetd answers 502 if it cannot reach the other
    /// machine.
    /// </summary>
    private static async Task<bool> IsOfferedAsync(HttpResponseMessage reply, CancellationToken cancel)
    {
        if (reply.StatusCode == HttpStatusCode.BadGateway
            || (reply.StatusCode == HttpStatusCode.NotFound && (await reply.Content.ReadAsStringAsync(cancel)).Contains("\"message\":\"\"", StringComparison.Ordinal)))
        {
            return false;
        }

        await EnsureSuccessAsync(reply, cancel);
        return true;
    }

    private static async Task<bool> IsFoundAsync(HttpResponseMessage reply, CancellationToken cancel)
    {
        if (reply.StatusCode == HttpStatusCode.NotFound)
        {
            return false;
        }

        await EnsureSuccessAsync(reply, cancel);
        return true;
    }

    private static async Task<T> ReadJsonAsync<T>(HttpResponseMessage reply, Func<JsonElement, T> read, CancellationToken cancel)
    {
        using var document = JsonDocument.Parse(await reply.Content.ReadAsByteArrayAsync(cancel));
        return read(document.RootElement);
    }

    /// <summary>Reads all pages of a list.</summary>
    private async Task<ImmutableArray<T>> ListAsync<T>(string resource, string member, Func<JsonElement, T> read, CancellationToken cancel)
    {
        var all = ImmutableArray.CreateBuilder<T>();
        char separator = resource.Contains('?', StringComparison.Ordinal) ? '&' : '?';
        string? token = null;
        do
        {
            using var reply = await SendAsync(HttpMethod.Get, token is null ? resource : $"{resource}{separator}nextPageToken={Uri.EscapeDataString(token)}", null, cancel);
            await EnsureSuccessAsync(reply, cancel);
            using var document = JsonDocument.Parse(await reply.Content.ReadAsByteArrayAsync(cancel));
            if (document.RootElement.TryGetProperty(member, out var items))
            {
                all.AddRange(items.EnumerateArray().Select(read));
            }

            token = document.RootElement.TryGetProperty("nextPageToken", out var next) ? next.GetString() : null;
        }
        while (token is not null);
        return all.ToImmutable();
    }

    private static string PathOnMachine(string unit, string action, string machineId) =>
        $"x-units/{Uri.EscapeDataString(unit)}/{action}?machineID={Uri.EscapeDataString(machineId)}";

    /// <param name="mayRepeat">The request does no harm if it arrives twice.</param>
    private async Task<HttpResponseMessage> SendAsync(
        HttpMethod method, string path, HttpContent? content, CancellationToken cancel, string? upgrade = null, bool mayRepeat = false,
        bool hasTicket = true)
    {
        // A channel into a unit changes nothing in the cluster, and must open without a quorum too.
        if (method != HttpMethod.Get && upgrade is null && path != AdmissionPath)
        {
            await BeforeChange(cancel);
        }

        var address = new Uri(_base, $"/fleet/v1/{path}");
        using var request = new HttpRequestMessage(method, address) { Content = content };
        bool isChange = method != HttpMethod.Get && !mayRepeat;
        if (isChange && content is null && _hasTunnel)
        {
            // The tunnel keeps its connection, because another one is another login.
            ChangeSender.PreventRepeat(request);
        }

        if (isChange && hasTicket)
        {
            request.Headers.Add(Requester.TicketHeader, _ticketId);
        }

        if (upgrade is not null)
        {
            request.Headers.Connection.Add("Upgrade");
            request.Headers.Upgrade.Add(new(upgrade));
        }

        try
        {
            if (isChange && request.Content is null)
            {
                return await _changes.SendAsync(request, cancel);
            }

            return await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancel);
        }
        catch (HttpRequestException unreachable)
        {
            string verb = $"{method.Method[0]}{method.Method[1..].ToLowerInvariant()}";
            string query = path.Contains('?', StringComparison.Ordinal) ? "&alt=json" : "?alt=json";
            throw new FleetApiException($"{verb} \"{address}{query}\": {GoNetError.Describe(unreachable, _endpoint)}", unreachable)
            {
                Advice = isChange ? AdviseOnChange(unreachable) : Advise(unreachable),
            };
        }
    }

    private string AdviseOnChange(HttpRequestException failure)
    {
        bool hadNoConnection = failure.HttpRequestError
            is HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError or HttpRequestError.SecureConnectionError;
        if (hadNoConnection)
        {
            return Advise(failure);
        }

        return _hasTunnel ? UnknownResult : $"{Advise(failure)}\n{UnknownResult}";
    }

    private string Advise(HttpRequestException failure) => failure.GetBaseException() is SocketException { SocketErrorCode: SocketError.AccessDenied }
        ? $"This user may not use {_endpoint.LocalPath}: use sudo, or join the socket's group ('coreutil setup --group')."
        : $"No fleetd answers on {_endpoint}: start it, or name its address with --endpoint or FLEETCTL_ENDPOINT.";

    /// <summary>Throws errors with the texts of the library that the client of upstream fleet uses.</summary>
    private static async Task EnsureSuccessAsync(HttpResponseMessage reply, CancellationToken cancel)
    {
        if (reply.IsSuccessStatusCode)
        {
            return;
        }

        byte[] body = await reply.Content.ReadAsByteArrayAsync(cancel);
        int code = (int)reply.StatusCode;
        try
        {
            using var document = JsonDocument.Parse(body);
            if (document.RootElement.ValueKind == JsonValueKind.Object && document.RootElement.TryGetProperty("error", out var error))
            {
                throw ReadError(reply, error, $"googleapi: Error {code}: ");
            }
        }
        catch (JsonException)
        {
            // The body is not fleet's JSON. Report it as it is.
        }

        throw new FleetApiException($"googleapi: got HTTP response code {code} with body: {System.Text.Encoding.UTF8.GetString(body)}");
    }

    private static FleetApiException ReadError(HttpResponseMessage reply, JsonElement error, string prefix = "") =>
        new(prefix + FleetJson.Text(error, "message"))
        {
            Code = FleetJson.Text(error, FleetJson.CodeMember) ?? ErrorCode.Conflict,
            Blocker = FleetJson.Member(error, FleetJson.BlockerMember)?.Deserialize(OperationsApiJson.Default.Blocker),
            IsUnavailable = reply.StatusCode == HttpStatusCode.ServiceUnavailable,
        };

    private static MachineEntry ReadMachine(JsonElement machine) =>
        new(Text(machine, "id"), machine.TryGetProperty("primaryIP", out var ip) ? ip.GetString() : null, ReadMetadata(machine))
        {
            Name = ForeignName.Clean(Text(machine, "x-name")),
        };

    private static UnitEntry ReadUnit(JsonElement unit) => new(
        Text(unit, "name"),
        unit.TryGetProperty("currentState", out var current) ? current.GetString() : null,
        Text(unit, "desiredState"),
        unit.TryGetProperty("machineID", out var machine) ? machine.GetString() : null,
        unit.TryGetProperty("options", out var options)
            ? [.. options.EnumerateArray().Select(option => new UnitOption(Text(option, "section"), Text(option, "name"), Text(option, "value")))]
            : []);

    private static UnitStateEntry ReadState(JsonElement state) => new(
        Text(state, "name"), Text(state, "machineID"), Text(state, "hash"),
        Text(state, "systemdLoadState"), Text(state, "systemdActiveState"), Text(state, "systemdSubState"))
    {
        Restarts = RestartsJson.Read(state),
        Trouble = TroubleJson.Read(state),
        PrimaryClaim = TroubleJson.ReadClaim(state),
        TroubleCode = TroubleJson.ReadCode(state),
        Start = TroubleJson.ReadStart(state),
        Container = ContainerJson.Read(state),
    };

    private static ImmutableSortedDictionary<string, string> ReadMetadata(JsonElement machine) => machine.TryGetProperty("metadata", out var metadata)
        ? metadata.EnumerateObject().ToImmutableSortedDictionary(pair => pair.Name, pair => pair.Value.GetString() ?? "", StringComparer.Ordinal)
        : ImmutableSortedDictionary<string, string>.Empty;

    private static string Text(JsonElement element, string name) => element.TryGetProperty(name, out var text) ? text.GetString() ?? "" : "";
}
