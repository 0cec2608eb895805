using System.Collections.Immutable;
using System.Net;
using System.Text.Json.Nodes;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Settings;
using Coreutil.Core.Go;
using Coreutil.Core.Secrets;

namespace Coreutil.Confd.Backends.Vault;

/// <summary>Turns the secrets of Vault into keys, with the layout of confd 0.16.</summary>
internal sealed class VaultStore(VaultClient client, bool allowsUnlisted, SecretMask mask, Action<string> warn, TimeProvider time)
    : ISecretStore
{
    /// <summary>A login may bring a token with a shorter life at any time.</summary>
    private static readonly TimeSpan _look = TimeSpan.FromSeconds(1);

    public async Task<Dictionary<string, string>> ReadAsync(ImmutableArray<string> keys, CancellationToken cancel)
    {
        for (bool isFirst = true; ; isFirst = false)
        {
            try
            {
                await client.EnsureTokenAsync(cancel);
                return await ReadAllAsync(keys, cancel);
            }
            catch (VaultRefusedException refused)
            {
                var lookup = await client.LookUpTokenAsync(cancel);
                if (lookup.Status != HttpStatusCode.Forbidden)
                {
                    throw new ConfdException(refused.Message, refused) { MayPass = true };
                }

                if (!client.TryDropToken())
                {
                    string advice = "give a valid one, or use an -auth-type with which confd can log in again";
                    throw new ConfdException($"vault: the token is wrong, has expired or lacks a policy for {refused.Path}: {advice}")
                    {
                        // A token that only lacks the default policy may still read the keys of other resources.
                        Refusal = lookup.Reason.Contains("invalid token", StringComparison.Ordinal) ? CredentialRefusal.Uncounted : null,
                    };
                }

                if (!isFirst)
                {
                    string cause = $"the token of a new login has ended already, or lacks a policy for {refused.Path}";
                    throw new ConfdException($"vault: {cause}: check its token_num_uses, token_ttl and policies") { MayPass = true };
                }
            }
        }
    }

    public async Task KeepLoginAsync(CancellationToken cancel)
    {
        while (true)
        {
            await Task.Delay(_look, time, cancel);
            try
            {
                await client.RenewIfDueAsync(cancel);
            }
            catch (ConfdException failure)
            {
                warn(mask.Hide($"{failure.Message}, so the token is renewed later"));
            }
        }
    }

    public void Dispose() => client.Dispose();

    private async Task<Dictionary<string, string>> ReadAllAsync(ImmutableArray<string> keys, CancellationToken cancel)
    {
        var walk = new VaultWalk(client, allowsUnlisted, cancel);
        foreach (string key in keys)
        {
            await walk.AddAsync(GoPath.Join("/", key));
        }

        // A secret below another one wins over a field of the same name.
        var pairs = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var (path, secret) in walk.Secrets.OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            AddSecret(pairs, path, secret);
            foreach (var (number, value) in secret.ListValues().Index())
            {
                mask.Set($"{path} {number}", value);
            }
        }

        // The JSON of a whole secret may have values that are too short to be recognised alone.
        foreach (var (key, value) in pairs)
        {
            mask.Set(key, value);
        }

        foreach (string key in walk.UnlistedSecrets)
        {
            warn($"vault: the token may not list {key}/, so confd reads only that secret, and none below it");
        }

        return pairs;
    }

    private void AddSecret(Dictionary<string, string> pairs, string path, VaultAnswer secret)
    {
        var fields = secret.Data!;
        if (fields.Count == 1 && fields["value"].AsText() is { } only)
        {
            pairs[path] = only;
            return;
        }

        pairs[path] = secret.ReadDataAsText();
        foreach (var (name, value) in fields)
        {
            AddField(pairs, GoPath.Join(path, name), value, isOfUser: !(secret.IsVersioned && name == "metadata"));
        }
    }

    private void AddField(Dictionary<string, string> pairs, string key, JsonNode? value, bool isOfUser)
    {
        if (value.AsText() is { } text)
        {
            pairs[key] = text;
        }
        else if (value is JsonObject fields)
        {
            foreach (var (name, inner) in fields)
            {
                AddField(pairs, GoPath.Join(key, name), inner, isOfUser);
            }
        }
        else if (isOfUser)
        {
            warn($"type of '{key}' is not supported, because it is no string: use the function json on the key of the whole secret");
        }
    }
}
