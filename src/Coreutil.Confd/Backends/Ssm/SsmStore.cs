using System.Collections.Immutable;
using Amazon.SimpleSystemsManagement;
using Amazon.SimpleSystemsManagement.Model;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Settings;
using Coreutil.Core.Secrets;

namespace Coreutil.Confd.Backends.Ssm;

/// <summary>Reads SSM's Parameter Store as confd 0.16 does: the parameters below a key, or else the one that has its name.</summary>
internal sealed class SsmStore(SsmClient client, bool allowsUnlisted, SecretMask mask, Action<string> warn) : ISecretStore
{
    public async Task<Dictionary<string, string>> ReadAsync(ImmutableArray<string> keys, CancellationToken cancel)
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

    public void Dispose()
    {
        // The SDK owns the connections.
    }

    private static ConfdException NotSsm(string key) => new($"ssm: cannot read {key}: {SsmFailure.NotSsm}") { MayPass = true };

    /// <summary>The list has the same error if KMS refuses to decrypt a parameter, and only the message names that service.</summary>
    private static bool LacksRightToList(ConfdException failure) =>
        failure.InnerException is AmazonSimpleSystemsManagementException { ErrorCode: "AccessDeniedException" } denial
        && !denial.Message.Contains("kms:Decrypt", StringComparison.Ordinal)
        && !denial.Message.Contains("AWSKMS", StringComparison.Ordinal);

    private void Add(Dictionary<string, string> pairs, Parameter parameter, string key)
    {
        if (parameter is not { Name: { } name, Value: { } value })
        {
            throw NotSsm(key);
        }

        pairs[name] = value;
        if (parameter.Type == ParameterType.SecureString)
        {
            mask.Set(name, value);
        }
    }

    private async Task<List<Parameter>> ReadKeyAsync(string key, CancellationToken cancel)
    {
        GetParametersByPathResponse first;
        try
        {
            first = await AskForPageAsync(key, token: null, cancel);
        }
        catch (ConfdException failure) when (SsmFailure.CodeOf(failure) is "ValidationException")
        {
            // Not each name is a valid path.
            if (await ReadSingleAsync(key, cancel) is not { } parameter)
            {
                throw;
            }

            return [parameter];
        }
        catch (ConfdException failure) when (LacksRightToList(failure))
        {
            return await ReadUnlistedAsync(key, failure, cancel);
        }

        var below = await ReadPagesAsync(key, first, cancel);
        return below.Count == 0 && await ReadSingleAsync(key, cancel) is { } single ? [single] : below;
    }

    /// <summary>A policy for a single parameter allows no list.</summary>
    private async Task<List<Parameter>> ReadUnlistedAsync(string key, ConfdException refusal, CancellationToken cancel)
    {
        if (await ReadSingleAsync(key, cancel) is not { } parameter)
        {
            return allowsUnlisted ? [] : throw new ConfdException($"{refusal.Message}{UnlistedKeys.Advice}", refusal) { MayPass = true };
        }

        if (!allowsUnlisted)
        {
            warn($"ssm: the policy allows no GetParametersByPath for {key}, so confd reads only that parameter, and none below it");
        }

        return [parameter];
    }

    /// <summary>A page may be empty although more follow.</summary>
    private async Task<List<Parameter>> ReadPagesAsync(string key, GetParametersByPathResponse page, CancellationToken cancel)
    {
        var parameters = new List<Parameter>();
        var tokens = new HashSet<string>(StringComparer.Ordinal);
        while (true)
        {
            parameters.AddRange(page.Parameters ?? throw NotSsm(key));
            if (page.NextToken is not { Length: > 0 } token)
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

    private Task<GetParametersByPathResponse> AskForPageAsync(string key, string? token, CancellationToken cancel)
    {
        var request = new GetParametersByPathRequest { Path = key, Recursive = true, WithDecryption = true, NextToken = token };
        return client.CallAsync(key, ssm => ssm.GetParametersByPathAsync(request, cancel), cancel);
    }

    /// <summary>Returns null if no parameter has the name.</summary>
    private async Task<Parameter?> ReadSingleAsync(string name, CancellationToken cancel)
    {
        if (name == "/")
        {
            return null;
        }

        try
        {
            var request = new GetParameterRequest { Name = name, WithDecryption = true };
            return (await client.CallAsync(name, ssm => ssm.GetParameterAsync(request, cancel), cancel)).Parameter ?? throw NotSsm(name);
        }
        catch (ConfdException failure) when (failure.InnerException is ParameterNotFoundException)
        {
            return null;
        }
    }
}
