using Coreutil.Core.Files;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Metrics;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Settings;
using Coreutil.Fleet.Stalls;

namespace Coreutil.Fleet;

/// <summary>What this machine says about itself in the registry.</summary>
internal sealed class MachineFacts
{
    private readonly FleetConfig _config;
    private readonly RosterWatch? _roster;
    private readonly string _instance;
    private readonly string? _disk;
    private readonly string? _secretKeyId;

    /// <exception cref="FleetStartException">The configuration does not fit this machine.</exception>
    public MachineFacts(FleetConfig config, RosterWatch? roster, TimeProvider time)
    {
        (_config, _roster) = (config, roster);
        _instance = LocalInstance.Read(config.StateDirectory);
        _disk = LocalDisk.Read(config.StateDirectory);
        var worker = roster?.Own is { IsWorker: true } own ? own : null;
        IsWorker = worker is not null;
        if (IsWorker && config.Ingress.IsEnabled)
        {
            throw new FleetStartException(IngressConfig.NotOnWorker);
        }

        SecretKey = IsWorker ? null : ReadSecretKey(config);
        _secretKeyId = SecretKey?.Id ?? worker?.SecretKeyId;
        Engine = new MachineEngine(config);
        var disks = new MountedDisks(Path.GetFullPath(config.StateDirectory), Path.GetFullPath(config.FetchDirectory));
        Vitals = new VitalsLoop(config, disks.Measure, isMember: roster is not null && !IsWorker, time)
        {
            ListLinks = NetworkLinks.List,
            ListRestarts = () => WatchdogRestarts.Read(),
        };
    }

    public bool IsWorker { get; }

    /// <summary>Null if the machine has no such file, and on a worker, which gets its secrets from the members.</summary>
    public SecretKey? SecretKey { get; }

    /// <summary>Finds Docker or Podman.</summary>
    public MachineEngine Engine { get; }

    public VitalsLoop Vitals { get; }

    /// <param name="stalls">Adds the parts of fleetd that make no progress.</param>
    public MachineState Read(StallWatch stalls)
    {
        var machine = LocalMachine.Read(_config, _instance);
        return machine with
        {
            Disk = _disk,
            Vitals = stalls.Complete(Vitals.Current),
            ApiAddress = AdvertisedAddress.Of(_config, machine.PublicIp),
            SecretKeyId = _secretKeyId,
            HasLostAddress = _roster is not null && machine.PublicIp == _roster.Own.Address && _roster.File.HasLostAddress(),
            ContainerEngine = Engine.Find()?.Engine,
            Architecture = MachineEngine.Processor,
            HasRestic = Restic.IsInstalled,
            LackingPaths = ProgramLinks.FindLackingPaths(Environment.ProcessPath!),
            Fences = _config.Fence ? FenceScope.Movable : FenceScope.Deployed,
        };
    }

    private static SecretKey? ReadSecretKey(FleetConfig config)
    {
        string file = config.SecretKeyFile ?? FleetConfig.DefaultSecretKeyFile;
        try
        {
            return config.SecretKeyFile is null && !File.Exists(file) ? null : SecretKey.Read(file);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new FleetStartException($"cannot use secret_key_file {file}: {failure.Reason()}", failure);
        }
    }
}
