using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Secrets;

/// <summary>Reads secrets from the registry, and opens them with this machine's keys.</summary>
/// <param name="keys">Null if the machine has none.</param>
public sealed class StoredSecrets(SecretKeys? keys, IApplicationRegistry registry) : ISecretSource
{
    public async Task<byte[]> ReadAsync(SecretVersion version, CancellationToken cancel)
    {
        string name = version.Name;
        if (keys?.Id != version.KeyId)
        {
            throw new InvalidDataException($"this machine lacks the key of the secret {name}: {SecretKey.Advice}");
        }

        var stored = await registry.ReadSecretAsync(version, cancel)
            ?? throw new InvalidDataException($"the secret {name} is not in the registry: set it again with {Hint.Of("secret set", name)}");
        return await keys.OpenAsync(version, stored, cancel)
            ?? throw new InvalidDataException($"the secret {name} {await keys.ExplainAsync(version, stored, cancel)}");
    }
}
