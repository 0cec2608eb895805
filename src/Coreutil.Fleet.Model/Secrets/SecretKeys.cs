using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;

namespace Coreutil.Fleet.Secrets;

/// <summary>
/// All keys for secrets that a machine has. Versions keep the ID of the first key for good, because units name them in their files. A later
/// key therefore changes no unit.
/// </summary>
/// <param name="shared">Null for a machine that is in no roster.</param>
public sealed class SecretKeys(SecretKey first, SharedKeys? shared = null)
{
    private const string Advice = "only members of the roster have it: see 'coreutil setup list'";

    public string Id => first.Id;

    public SecretVersion NewVersion(string name) => first.NewVersion(name);

    /// <exception cref="InvalidDataException">This machine lacks the current key.</exception>
    public async Task<SealedSecret> SealAsync(SecretVersion version, byte[] value, DateTimeOffset now, CancellationToken cancel)
    {
        string? keyId = shared is null ? null : await shared.FindCurrentIdAsync(cancel);
        var key =
            await FindAsync(keyId, cancel) ?? throw new InvalidDataException($"this machine lacks the present key for secrets; {Advice}");
        return new(now, key.Seal(version, value), keyId);
    }

    /// <summary>Returns null if this machine lacks the key, or if the value is damaged.</summary>
    public async Task<byte[]?> OpenAsync(SecretVersion version, SealedSecret stored, CancellationToken cancel) =>
        (await FindAsync(stored.Key, cancel))?.Open(version, stored.Sealed);

    /// <summary>Continues a sentence that begins with the name of a secret which cannot be opened.</summary>
    public async Task<string> ExplainAsync(SecretVersion version, SealedSecret stored, CancellationToken cancel) =>
        await FindAsync(stored.Key, cancel) is null
            ? $"has a key that this machine lacks; {Advice}"
            : $"is damaged: set it again with {Hint.Of("secret set", version.Name)}";

    private async Task<SecretKey?> FindAsync(string? keyId, CancellationToken cancel)
    {
        if (keyId is null)
        {
            return first;
        }

        return shared is null ? null : await shared.FindAsync(keyId, cancel);
    }
}
