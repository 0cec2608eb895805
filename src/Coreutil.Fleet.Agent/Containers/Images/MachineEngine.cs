using System.Runtime.InteropServices;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Settings;

namespace Coreutil.Fleet.Containers.Images;

/// <summary>
/// Chooses the one engine that runs this machine's <c>.container</c> units. The first use makes the choice last, because the other engine
/// would have other volumes, and because a stopped dockerd must not drive the units away.
/// </summary>
public sealed class MachineEngine(FleetConfig config)
{
    private readonly string _record = Path.Combine(config.StateDirectory, "container-engine");
    private readonly Lock _installing = new();
    private string? _attachProgram;

    /// <summary>The processor of this machine, as images name it.</summary>
    public static string Processor => RuntimeInformation.OSArchitecture == Architecture.Arm64 ? "arm64" : "amd64";

    public bool WasUsed => File.Exists(_record);

    /// <summary>The engine that the settings or the first use have chosen, or null.</summary>
    public ContainerEngine? Chosen => Enum.TryParse(Choice, ignoreCase: true, out ContainerEngine engine) ? engine : null;

    /// <inheritdoc cref="EngineClient.Locate"/>
    internal Func<EngineClient, EngineClient?> LocateProgram { get; init; } = client => client.Locate();

    private string? Choice => config.ContainerEngine ?? Recorded;

    /// <summary>A damaged record counts as missing, so the next use writes it again.</summary>
    private string? Recorded => SmallFile.TryReadText(_record)?.Trim() is ("Docker" or "Podman" or "none") and var name ? name : null;

    /// <summary>Returns null if the machine has no engine.</summary>
    public EngineClient? Find()
    {
        if (Choice is not null)
        {
            return Chosen is { } engine ? Locate(engine) : null;
        }

        var docker = Path.Exists(config.DockerEndpoint.LocalPath) ? Locate(ContainerEngine.Docker) : null;
        return docker is null || PodmanShim.IsAt(docker.Command[0]) ? Locate(ContainerEngine.Podman) : docker;
    }

    /// <exception cref="IOException">The machine has no engine, or the choice cannot be recorded.</exception>
    public EngineClient Use()
    {
        var client = Find() ?? throw new EngineException("this machine has neither Docker nor Podman: install one");
        if (SmallFile.TryReadText(_record) != $"{client.Engine}\n")
        {
            AtomicFile.WriteAllText(_record, $"{client.Engine}\n");
        }

        return client;
    }

    /// <summary>Returns the path of docker-attach. Null with Podman, in a managed build, and while it cannot be written.</summary>
    public string? ProvideAttachProgram()
    {
        lock (_installing)
        {
            return Chosen == ContainerEngine.Docker ? _attachProgram ??= TryInstallAttach(config.StateDirectory) : null;
        }
    }

    /// <summary>From a file, all containers share its code. The name stays, so that loaded units find it after an upgrade.</summary>
    private static string? TryInstallAttach(string directory)
    {
        if (EmbeddedProgram.Read(AttachCommand.Program) is not { } program)
        {
            return null;
        }

        try
        {
            string path = Path.GetFullPath(Path.Combine(directory, AttachCommand.Program));
            if (!IsInstalled(path, program))
            {
                AtomicFile.Write(path, program, Disk.Public);
            }

            return path;
        }
        catch (Exception failure) when (Disk.IsFailure(failure))
        {
            return null;
        }
    }

    /// <summary>
    /// The running units would otherwise have a deleted program, which tools such as needrestart take for an outdated one.
    /// </summary>
    private static bool IsInstalled(string path, byte[] program) =>
        File.Exists(path) && File.GetUnixFileMode(path) == Disk.Public && File.ReadAllBytes(path).AsSpan().SequenceEqual(program);

    private EngineClient? Locate(ContainerEngine engine) => LocateProgram(EngineClient.Of(engine, config.DockerEndpoint));
}
