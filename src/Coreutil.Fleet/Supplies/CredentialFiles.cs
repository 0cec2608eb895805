using Coreutil.Core.Files;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Supplies;

/// <summary>
/// The plain values of the secrets that this machine's units need. Only fleetd's user can read them. The unit manager copies them for a
/// unit at each start, so a unit can restart while the store is unreachable.
/// </summary>
/// <param name="directory">A directory of this machine alone, in memory.</param>
/// <param name="key">Null if the machine has none.</param>
public sealed class CredentialFiles(string directory, SecretKey? key, IApplicationRegistry registry)
{
    private const UnixFileMode OnlyOwner = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    public string PathOf(SecretVersion version) => Path.Combine(directory, $"{version.Name}.{version.Id}");

    /// <exception cref="InvalidDataException">The value is missing, or cannot be opened.</exception>
    /// <exception cref="IOException">The file cannot be written.</exception>
    public async Task ProvideAsync(SecretVersion version, CancellationToken cancel)
    {
        if (File.Exists(PathOf(version)))
        {
            return;
        }

        if (key?.Id != version.KeyId)
        {
            throw new InvalidDataException($"this machine lacks the key of the secret {version.Name}: {SecretKey.Advice}");
        }

        string again = $"set it again with 'fleetctl secret set {version.Name}'";
        var stored = await registry.ReadSecretAsync(version, cancel)
            ?? throw new InvalidDataException($"the secret {version.Name} is not in the registry: {again}");
        byte[] value = key.Open(version, stored.Sealed) ?? throw new InvalidDataException($"the secret {version.Name} is damaged: {again}");
        try
        {
            Directory.CreateDirectory(directory, OnlyOwner);
            AtomicFile.Write(PathOf(version), value, isDurable: false);
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            throw new IOException($"the secret {version.Name} cannot be written to {directory}: check credentials_dir", refused);
        }
    }

    /// <summary>Removes all values but these.</summary>
    public void Keep(IEnumerable<SecretVersion> needed)
    {
        foreach (string path in Directory.Exists(directory) ? Directory.GetFiles(directory).Except(needed.Select(PathOf)) : [])
        {
            File.Delete(path);
        }
    }
}
