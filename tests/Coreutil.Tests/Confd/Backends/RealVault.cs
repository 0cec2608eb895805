using System.Diagnostics;
using System.Text.Json.Nodes;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Confd.Backends;

/// <summary>Vault's server for development, with version 1 of the key-value engine at /one and version 2 at /secret.</summary>
public sealed class RealVault : IAsyncDisposable
{
    public const string RootToken = "root-token";

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly Lazy<Task> _started;
    private Process? _process;

    public RealVault() => _started = new(StartOnceAsync);

    /// <summary>Vault also takes the port after its own.</summary>
    public string Url { get; } = $"http://127.0.0.1:{FreePorts.NextRow(2)}";

    /// <summary>A fixture cannot skip a test, so each test calls this.</summary>
    public Task StartAsync() => _started.Value;

    /// <param name="json">It has single quotes for double ones.</param>
    public async Task<JsonNode?> SendAsync(string method, string path, string json = "{}")
    {
        using var request = new HttpRequestMessage(new(method), $"{Url}/v1/{path}") { Headers = { { "X-Vault-Token", RootToken } } };
        request.Content = new StringContent(json.Replace('\'', '"'));
        using var reply = await _http.SendAsync(request);
        string body = await reply.Content.ReadAsStringAsync();
        Assert.True(reply.IsSuccessStatusCode, $"{path}: {body}");
        return body.Length > 0 ? JsonNode.Parse(body) : null;
    }

    public Task<JsonNode?> WriteAsync(string path, string json = "{}") => SendAsync("POST", path, json);

    /// <param name="rules">Each is a path and its capabilities, as in "one/* read list".</param>
    public Task SetPolicyAsync(string name, params string[] rules)
    {
        static string Quote(string word) => $"\\'{word}\\'";

        var paths = rules.Select(rule => rule.Split(' ').Select(Quote).ToArray())
            .Select(words => $"path {words[0]} {{ capabilities = [{string.Join(',', words[1..])}] }}");
        return WriteAsync($"sys/policies/acl/{name}", $"{{'policy':'{string.Join("\\n", paths)}'}}");
    }

    public async Task<string> CreateTokenAsync(params string[] rules)
    {
        string policy = $"policy-{Guid.NewGuid():N}";
        await SetPolicyAsync(policy, rules);
        return (string)(await WriteAsync("auth/token/create", $"{{'policies':['{policy}']}}"))!["auth"]!["client_token"]!;
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        if (_process is not null)
        {
            _process.Kill();
            await _process.WaitForExitAsync();
            _process.Dispose();
        }
    }

    private async Task StartOnceAsync()
    {
        string address = new Uri(Url).Authority;
        string[] flags = ["-dev", "-dev-no-store-token", $"-dev-root-token-id={RootToken}", $"-dev-listen-address={address}"];
        _process = QuietProcess.Start(PeerFiles.Cached("vault/bin/vault"), ["server", .. flags]);
        await QuietProcess.UntilReadyAsync(_process, HasEngineAsync);
        await WriteAsync("sys/mounts/one", "{'type':'kv'}");
    }

    /// <summary>Version 2 refuses requests for a moment after its start.</summary>
    private async Task<bool> HasEngineAsync()
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, $"{Url}/v1/secret/config");
        request.Headers.Add("X-Vault-Token", RootToken);
        using var reply = await _http.SendAsync(request);
        return reply.IsSuccessStatusCode;
    }
}
