using System.Text;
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

    /// <summary>Returns the file with the unit's variables, or null if it has none. Other values give another path.</summary>
    public string? EnvironmentOf(ApplicationSettings needs)
    {
        var content = needs.Variables.Select(one => $"{one.Name}={one.Secret}").Concat(needs.Secrets.Select(version => $"{version}"));
        return needs.Variables.IsEmpty ? null : Path.Combine(directory, $"_environment.{UnitText.HashOf(string.Join(' ', content))}");
    }

    /// <exception cref="InvalidDataException">A value is missing, cannot be opened, or cannot be a variable.</exception>
    /// <exception cref="IOException">A file cannot be written.</exception>
    public async Task ProvideAsync(ApplicationSettings needs, CancellationToken cancel)
    {
        foreach (var version in needs.Secrets.Where(version => !File.Exists(PathOf(version))))
        {
            Write(PathOf(version), await source.ReadAsync(version, cancel), version.Name);
        }

        ProvideEnvironment(needs);
    }

    /// <summary>Removes all files but those of these units.</summary>
    public void Keep(IEnumerable<ApplicationSettings> units)
    {
        var needed = units.SelectMany(unit => unit.Secrets.Select(PathOf).Append(EnvironmentOf(unit))).OfType<string>();
        foreach (string path in Directory.Exists(directory) ? Directory.GetFiles(directory).Except(needed) : [])
        {
            File.Delete(path);
        }
    }

    private void ProvideEnvironment(ApplicationSettings needs)
    {
        if (EnvironmentOf(needs) is not { } path || File.Exists(path))
        {
            return;
        }

        var lines =
            from variable in needs.Variables
            let version = needs.Secrets.First(version => version.Name == variable.Secret)
            select SecretEnvironment.Format(variable, File.ReadAllBytes(PathOf(version)));
        Write(path, Encoding.UTF8.GetBytes(string.Concat(lines)), needs.Variables[0].Secret);
    }

    private void Write(string path, byte[] content, string secret)
    {
        try
        {
            Directory.CreateDirectory(directory, OnlyOwner);
            File.SetUnixFileMode(directory, OnlyOwner);
            AtomicFile.Write(path, content, AllRead, isDurable: false);
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            throw new IOException($"the secret {secret} cannot be written to {directory}: check credentials_dir", refused);
        }
    }
}
