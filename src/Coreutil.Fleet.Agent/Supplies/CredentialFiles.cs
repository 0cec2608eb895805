using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Secrets;
using Coreutil.Units;
using Coreutil.Units.Files;
using Microsoft.Win32.SafeHandles;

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

    /// <summary>Returns null if no unit of this machine needs the value at present.</summary>
    public byte[]? TryRead(SecretVersion version)
    {
        try
        {
            return File.ReadAllBytes(PathOf(version));
        }
        catch (Exception missing) when (missing is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }

    /// <summary>Returns the file with the unit's variables, or null if it has none. Other values give another path.</summary>
    public string? EnvironmentOf(ApplicationSettings needs)
    {
        var content = needs.Variables.Select(one => $"{one.Name}={one.Secret}").Concat(needs.Secrets.Select(version => $"{version}"));
        string kind = needs.Container is null ? "_environment" : "_client";
        return needs.Variables.IsEmpty ? null : Path.Combine(directory, $"{kind}.{UnitText.HashOf(string.Join(' ', content))}");
    }

    /// <summary>Returns the provided variables of a container.</summary>
    public ContainerVariables VariablesOf(ApplicationSettings needs)
    {
        if (EnvironmentOf(needs) is not { } ofClient || EngineFileOf(needs) is not { } ofEngine)
        {
            return new(OfClient: [], InFile: [], File: null);
        }

        var passed = EnvironmentText.ParseFile(File.ReadAllText(ofClient)).Select(variable => variable.Key);
        return new([.. passed], [.. File.ReadLines(ofEngine).Select(line => line.Split('=')[0])], ofEngine);
    }

    /// <summary>Returns the files that a container gets, each with its path in there.</summary>
    public IEnumerable<(string Source, string Target)> MountsOf(ApplicationSettings needs) =>
        CopiesOf(needs).Select(copy => (copy.Path, copy.Secret.File));

    /// <exception cref="InvalidDataException">A value is missing, cannot be opened, or cannot be a variable.</exception>
    /// <exception cref="IOException">A file cannot be written.</exception>
    public async Task ProvideAsync(ApplicationSettings needs, CancellationToken cancel)
    {
        foreach (var version in needs.Secrets.Where(version => !File.Exists(PathOf(version))))
        {
            Write(PathOf(version), await source.ReadAsync(version, cancel), version.Name);
        }

        foreach (var (path, version, secret) in CopiesOf(needs).Where(copy => !File.Exists(copy.Path)))
        {
            Write(path, File.ReadAllBytes(PathOf(version)), version.Name, secret);
        }

        ProvideEnvironment(needs);
    }

    /// <summary>Removes all files but those of these units.</summary>
    public void Keep(IEnumerable<ApplicationSettings> units)
    {
        var needed = units.SelectMany(unit => unit.Secrets.Select(PathOf).Append(EnvironmentOf(unit)).Append(EngineFileOf(unit)))
            .OfType<string>().Concat(units.SelectMany(CopiesOf).Select(copy => copy.Path));
        foreach (string path in Directory.Exists(directory) ? Directory.GetFiles(directory).Except(needed) : [])
        {
            File.Delete(path);
        }
    }

    private static void SetOwner(SafeFileHandle file, ContainerSecret? secret)
    {
        if (secret is null or { User: 0, Group: 0 })
        {
            return;
        }

        if (LibC.ChangeOwner((int)file.DangerousGetHandle(), "", secret.User, secret.Group, LibC.EmptyPath) < 0)
        {
            throw new InvalidDataException($"only a fleetd that is root can give the secret {secret.Name} to a user: remove uid= and gid=");
        }
    }

    /// <summary>A mount shows the owner and the mode of its source, so each combination has a file.</summary>
    private IEnumerable<(string Path, SecretVersion Version, ContainerSecret Secret)> CopiesOf(ApplicationSettings needs) =>
        from secret in needs.MountedSecrets
        join version in needs.Secrets on secret.Name equals version.Name
        select ($"{PathOf(version)}@{secret.User}.{secret.Group}.{(int)secret.Mode}", version, secret);

    private string? EngineFileOf(ApplicationSettings needs) =>
        needs.Container is not null && EnvironmentOf(needs) is { } path ? $"{path}.engine" : null;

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
        string text = string.Concat(lines);
        if (EngineFileOf(needs) is { } engineFile)
        {
            (text, string ofEngine) = SecretEnvironment.Divide(text);
            Write(engineFile, Encoding.UTF8.GetBytes(ofEngine), needs.Variables[0].Secret);
        }

        Write(path, Encoding.UTF8.GetBytes(text), needs.Variables[0].Secret);
    }

    private void Write(string path, byte[] content, string secret, ContainerSecret? mount = null)
    {
        try
        {
            Directory.CreateDirectory(directory, OnlyOwner);
            File.SetUnixFileMode(directory, OnlyOwner);
            AtomicFile.Write(path, content, mount?.Mode ?? AllRead, Durability.None, file => SetOwner(file, mount));
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            throw new IOException($"the secret {secret} cannot be written to {directory}: check credentials_dir", refused);
        }
    }
}
