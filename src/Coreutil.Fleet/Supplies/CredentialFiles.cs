using Coreutil.Core.Files;
using Coreutil.Fleet.Jobs;
using Coreutil.Units;

namespace Coreutil.Fleet.Supplies;

/// <summary>
/// The plain values of the secrets that this machine's units need. Only fleetd's user can reach them. The unit manager passes them to a
/// unit at each start, so a unit can restart while the store is unreachable.
/// </summary>
/// <param name="directory">A directory of this machine alone, in memory.</param>
public sealed class CredentialFiles(string directory, ISecretSource source)
{
    private const UnixFileMode OnlyOwner = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <summary>The directory protects the files. A unit of any user must be able to read one that is mounted for it.</summary>
    private const UnixFileMode AllRead = UnixFileMode.UserRead | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    /// <inheritdoc cref="IUnitManager.CredentialsLimit"/>
    public long ManagerLimit { get; init; } = long.MaxValue;

    /// <summary>True if the unit manager would refuse to copy these provided values for one unit.</summary>
    public bool AreTooLarge(IEnumerable<SecretVersion> versions) =>
        versions.Sum(version => version.Name.Length + new FileInfo(PathOf(version)).Length) > ManagerLimit;

    public string PathOf(SecretVersion version) => Path.Combine(directory, $"{version.Name}.{version.Id}");

    /// <exception cref="InvalidDataException">The value is missing, or cannot be opened.</exception>
    /// <exception cref="IOException">The file cannot be written.</exception>
    public async Task ProvideAsync(SecretVersion version, CancellationToken cancel)
    {
        if (File.Exists(PathOf(version)))
        {
            return;
        }

        byte[] value = await source.ReadAsync(version, cancel);
        try
        {
            Directory.CreateDirectory(directory, OnlyOwner);
            File.SetUnixFileMode(directory, OnlyOwner);
            AtomicFile.Write(PathOf(version), value, AllRead, isDurable: false);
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
