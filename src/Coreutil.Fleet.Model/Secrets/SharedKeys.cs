using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Secrets;

/// <summary>
/// The keys for secrets that have replaced the first one. The store has each key in one envelope for each member, so a member that is
/// switched off gets a new key too, and a removed one does not.
/// </summary>
/// <param name="own">The key of a member.</param>
public sealed class SharedKeys(IKeysApi keys, RegistryKeys paths, MachineKey own, TimeProvider time)
{
    private const int RandomBytes = 32;

    /// <summary>A key that no value uses stays this long, because a fleetd or another removal may be about to use it.</summary>
    private static readonly TimeSpan _shortestLife = TimeSpan.FromDays(1);

    private readonly string _fingerprint = ShownKey.FingerprintOf(Convert.FromBase64String(own.Public));

    /// <summary>Returns null while the first key is in use.</summary>
    public async Task<string?> FindCurrentIdAsync(CancellationToken cancel) =>
        (await keys.FindAsync(paths.CurrentSecretKey, cancel))?.Value;

    /// <summary>Returns null if the store has no envelope that this member can open.</summary>
    public async Task<SecretKey?> FindAsync(string keyId, CancellationToken cancel) =>
        Open(keyId, await keys.FindAsync(paths.Envelope(keyId, _fingerprint), cancel)) is { } text ? new(text) : null;

    /// <summary>
    /// Gives each member of the roster all keys of this one. It reads the roster until nothing is missing. So if a join and a new key
    /// overlap, the later of their two calls sees both.
    /// </summary>
    public async Task ShareAsync(CancellationToken cancel)
    {
        for (bool isComplete = false; !isComplete;)
        {
            var roster = await new RosterStore(keys, paths).ReadAsync(cancel);
            var files = (await keys.ListFilesAsync(paths.SecretKeys, cancel)).ToDictionary(file => file.Key, StringComparer.Ordinal);
            var missing =
                from file in files.Values
                let keyId = KeyIdOf(file)
                let text = file.Key == paths.Envelope(keyId, _fingerprint) ? Open(keyId, file) : null
                where text is not null
                from member in roster.Members
                where !files.ContainsKey(paths.Envelope(keyId, member.Fingerprint))
                select (text, member);
            isComplete = true;
            foreach (var (text, member) in missing)
            {
                await SendAsync(text, member.Key, cancel);
                isComplete = false;
            }
        }
    }

    /// <summary>Makes a random key the current one, after all members have it.</summary>
    internal async Task<SecretKey> AddAsync(CancellationToken cancel)
    {
        string text = Convert.ToBase64String(RandomNumberGenerator.GetBytes(RandomBytes));
        await SendAsync(text, own.Public, cancel);
        await ShareAsync(cancel);
        var key = new SecretKey(text);
        await keys.SetAsync(paths.CurrentSecretKey, key.Id, new(), cancel);
        return key;
    }

    /// <summary>Removes the old envelopes of all keys but these.</summary>
    internal async Task KeepAsync(IReadOnlySet<string?> keyIds, CancellationToken cancel)
    {
        foreach (var file in await keys.ListFilesAsync(paths.SecretKeys, cancel))
        {
            if (Read(file) is { } envelope && !keyIds.Contains(KeyIdOf(file)) && time.GetUtcNow() - envelope.Time > _shortestLife)
            {
                await keys.SwapAsync(file.Key, file, value: null, cancel);
            }
        }
    }

    private static string KeyIdOf(KeyNode file) => file.Key.Split('/')[^2];

    private static Envelope? Read(KeyNode? file) => OperationJson.TryRead(file?.Value, HostsJson.Default.Envelope);

    private static SecretVersion LabelOf(string keyId) => new("key", keyId);

    private string? Open(string keyId, KeyNode? file)
    {
        if (Read(file) is not { } envelope || !MachineKey.IsPublic(envelope.Sender))
        {
            return null;
        }

        byte[]? text = new SecretKey(own.AgreeWith(envelope.Sender)).Open(LabelOf(keyId), envelope.Sealed);
        return text is null ? null : Encoding.UTF8.GetString(text);
    }

    private Task<KeyResponse> SendAsync(string text, string recipient, CancellationToken cancel)
    {
        string keyId = new SecretKey(text).Id;
        var sender = MachineKey.Make();
        string box = new SecretKey(sender.AgreeWith(recipient)).Seal(LabelOf(keyId), Encoding.UTF8.GetBytes(text));
        string json = JsonSerializer.Serialize(new(time.GetUtcNow(), sender.Public, box), HostsJson.Default.Envelope);
        return keys.SetAsync(paths.Envelope(keyId, ShownKey.FingerprintOf(Convert.FromBase64String(recipient))), json, new(), cancel);
    }
}
