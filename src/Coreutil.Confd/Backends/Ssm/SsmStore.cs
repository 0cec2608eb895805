using System.Collections.Immutable;
using System.Text.Json.Nodes;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Settings;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>Reads SSM's Parameter Store as confd 0.16 does: the parameters below a key, or else the one that has its name.</summary>
internal sealed class SsmStore(SsmClient client, SecretMask mask, Action<string> warn) : ISecretStore
{
    public async Task<Dictionary<string, string>> ReadAsync(ImmutableArray<string> keys, object? pass, CancellationToken cancel)
    {
        var pairs = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (string key in keys)
        {
            foreach (var parameter in await ReadKeyAsync(key, cancel))
            {
                Add(pairs, parameter, key);
            }
        }

        return pairs;
    }

    public void Dispose() => client.Dispose();

    private static ConfdException Failure(string key, SsmAnswer answer) => new($"ssm: cannot read {key}: {answer}") { MayPass = true };

    private void Add(Dictionary<string, string> pairs, JsonNode? parameter, string key)
    {
        if ((parameter.Member("Name").AsText(), parameter.Member("Value").AsText()) is not ({ } name, { } value))
        {
            throw new ConfdException($"ssm: a parameter of {key} came without its name or value: check the endpoint and the proxy");
        }

        pairs[name] = value;
        if (parameter.Member("Type").AsText() == "SecureString")
        {
            mask.Set(name, value);
        }
    }

    private async Task<List<JsonNode?>> ReadKeyAsync(string key, CancellationToken cancel)
    {
        var first = await AskForPageAsync(key, token: null, cancel);

        // A policy for a single parameter allows no list, and not each name is a valid path.
        if (first.Error is "AccessDeniedException" or "ValidationException")
        {
            var parameter = await ReadSingleAsync(key, cancel) ?? throw Failure(key, first);
            if (first.Error == "AccessDeniedException")
            {
                warn($"ssm: the policy allows no GetParametersByPath for {key}, so confd reads only that parameter, and none below it");
            }

            return [parameter];
        }

        var below = await ReadPagesAsync(key, first, cancel);
        return below.Count == 0 && await ReadSingleAsync(key, cancel) is { } single ? [single] : below;
    }

    /// <summary>A page may be empty although more follow.</summary>
    private async Task<List<JsonNode?>> ReadPagesAsync(string key, SsmAnswer page, CancellationToken cancel)
    {
        var parameters = new List<JsonNode?>();
        var tokens = new HashSet<string>(StringComparer.Ordinal);
        while (true)
        {
            parameters.AddRange(page["Parameters"] as JsonArray ?? throw Failure(key, page));
            if (page["NextToken"].AsText() is not { Length: > 0 } token)
            {
                return parameters;
            }

            if (!tokens.Add(token))
            {
                throw new ConfdException($"ssm: the pages of {key} repeat without end: check the endpoint and the proxy");
            }

            page = await AskForPageAsync(key, token, cancel);
        }
    }

    private Task<SsmAnswer> AskForPageAsync(string key, string? token, CancellationToken cancel)
    {
        var input = new JsonObject { ["Path"] = key, ["Recursive"] = true, ["WithDecryption"] = true };
        if (token is not null)
        {
            input["NextToken"] = token;
        }

        return client.CallAsync("GetParametersByPath", input, cancel);
    }

    /// <summary>Returns null if no parameter has the name.</summary>
    private async Task<JsonNode?> ReadSingleAsync(string name, CancellationToken cancel)
    {
        if (name == "/")
        {
            return null;
        }

        var answer = await client.CallAsync("GetParameter", new() { ["Name"] = name, ["WithDecryption"] = true }, cancel);
        return answer.Error == "ParameterNotFound" ? null : answer["Parameter"] ?? throw Failure(name, answer);
    }
}
