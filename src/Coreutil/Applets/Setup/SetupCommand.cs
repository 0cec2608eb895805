using System.Collections.Immutable;
using System.Net;
using System.Text.Json;
using Coreutil.CloudInit;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Net;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Applets.Setup;

/// <summary>Sets up this machine. A second run continues where the first one failed, and applies new options and a new program.</summary>
internal static class SetupCommand
{
    private const string OwnProgram = "/opt/bin/coreutil";
    private const UnixFileMode Executable = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute | UnixFileMode.GroupRead
        | UnixFileMode.GroupExecute | UnixFileMode.OtherRead | UnixFileMode.OtherExecute;

    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan _interval = TimeSpan.FromMilliseconds(200);

    internal static async Task RunAsync(AppletContext context, MemberChoices choices, CancellationToken cancel)
    {
        using var turn = Requirements.Lock();
        bool isPackaged = Requirements.HasPackagedUnits();
        if (isPackaged && context.ExecutablePath != InstalledServices.PackagedProgram)
        {
            throw new SetupException($"the services run {InstalledServices.PackagedProgram}, not {context.ExecutablePath}: install the new package, then run 'coreutil setup'");
        }

        var cluster = new ClusterDirectory(InstalledServices.ClusterDirectory);
        var member = InstalledServices.MemberAt(choices.FindAddress(cluster), Requirements.MachineId());
        if (IPAddress.IsLoopback(member.Address) || !LocalAddress.All().Contains(member.Address))
        {
            await context.Error.WriteLineAsync($"setup: warning: other machines may not reach this one at {member.Address}; --address chooses another address");
        }

        var addresses = AddressVariables(member.Address, cluster.Address);
        await ClusterEntry.PrepareAsync(cluster, member, choices.Join, cancel);
        if (!isPackaged)
        {
            await InstallProgramAsync(context, cancel);
            InstallOldNames();
        }

        if (choices.Metadata is { } metadata)
        {
            SetMetadata(metadata);
        }

        bool startsConfd = PrepareConfd();
        await ApplyAsync(context, InstalledServices.For(member, cluster, isPackaged ? null : OwnProgram, startsConfd), addresses, cancel);
        if (cluster.JoinedCluster is null)
        {
            // The cluster exists now. If this machine loses its data, its etcd must not begin a second cluster with the same ID.
            cluster.Begin(member);
            await ApplyAsync(context, [InstalledServices.Store(member, cluster)], ImmutableSortedDictionary<string, string>.Empty, cancel);
        }

        await context.Error.WriteLineAsync("setup: waiting until the cluster lists this machine");
        await BecomeVoterAsync(context, cluster, member, cancel);
        await UntilListedAsync(context, member.Name, cancel);
        if (startsConfd)
        {
            await CheckConfdAsync(context, cancel);
        }

        await context.Out.WriteLineAsync(startsConfd
            ? $"etcd, fleet and confd run on {member.Address} and start at boot."
            : $"etcd and fleet run on {member.Address} and start at boot.\nconfd would replace files: check 'confd -onetime -diff', then run 'systemctl enable --now confd'.");
    }

    private static async Task ApplyAsync(AppletContext context, ImmutableArray<ConfigUnit> units, ImmutableSortedDictionary<string, string> addresses, CancellationToken cancel)
    {
        // An ordinary restart of etcd would also restart each unit with Requires=etcd.service.
        ImmutableArray<string> manager = ["systemctl", "--quiet", "--job-mode=ignore-requirements"];
        var setup = new MachineSetup(new RootedPath("/"), HostPrograms.RunAsync, manager, step => context.Error.WriteLine($"setup: {step}"), context.Progress);
        if (!await setup.ApplyAsync(new() { Units = units }, addresses, cancel))
        {
            throw new SetupException("not all steps succeeded: see the lines above and 'journalctl -u etcd -u fleet -u confd', then run this command again");
        }
    }

    private static async Task InstallProgramAsync(AppletContext context, CancellationToken cancel)
    {
        // The user of etcd must reach the program, whatever umask root has.
        HeldPath.OpenDirectory(Path.GetDirectoryName(OwnProgram)!, Executable).Dispose();
        if (context.ExecutablePath != OwnProgram)
        {
            AtomicFile.Write(OwnProgram, await File.ReadAllBytesAsync(context.ExecutablePath, cancel), Executable);
        }

        if (await HostPrograms.RunAsync(OwnProgram, ["--install", Path.GetDirectoryName(OwnProgram)!], "", cancel) != 0)
        {
            throw new SetupException($"the links in {Path.GetDirectoryName(OwnProgram)} cannot be made");
        }
    }

    /// <summary>Units and cloud-config files of the CoreOS era name these two units. The administrator's own versions stay.</summary>
    private static void InstallOldNames()
    {
        if (Requirements.FindUnit(DaemonUnits.Etcd2) is null)
        {
            File.CreateSymbolicLink($"/etc/systemd/system/{DaemonUnits.Etcd2}", DaemonUnits.Etcd);
        }

        if (Requirements.FindUnit(DaemonUnits.FleetSocket) is null)
        {
            AtomicFile.WriteAllText($"/etc/systemd/system/{DaemonUnits.FleetSocket}", InstalledServices.PackagedUnit(DaemonUnits.FleetSocket));
        }
    }

    private static void SetMetadata(string metadata)
    {
        string text = VariableLines.Read(InstalledServices.FleetVariables);
        Directory.CreateDirectory(Path.GetDirectoryName(InstalledServices.FleetVariables)!);
        AtomicFile.WriteAllText(InstalledServices.FleetVariables, VariableLines.Set(text, ImmutableSortedDictionary<string, string>.Empty.Add("FLEET_METADATA", metadata)));
    }

    /// <summary>Creates confd's directories. Returns false if confd must not start: resources of an earlier confd could replace their files while keys are missing.</summary>
    private static bool PrepareConfd()
    {
        Directory.CreateDirectory("/etc/confd/templates");
        return !Directory.CreateDirectory("/etc/confd/conf.d").EnumerateFileSystemInfos().Any() || File.Exists("/etc/systemd/system/multi-user.target.wants/confd.service");
    }

    /// <summary>systemd reports the start of confd before confd has read its settings.</summary>
    private static async Task CheckConfdAsync(AppletContext context, CancellationToken cancel)
    {
        await Task.Delay(TimeSpan.FromSeconds(1), context.Time, cancel);
        if (await HostPrograms.RunAsync("systemctl", ["--quiet", "is-active", "confd"], "", cancel) != 0)
        {
            throw new SetupException("etcd and fleet run, but confd has ended: see 'journalctl -u confd', then run this command again");
        }
    }

    /// <summary>Returns the addresses for /etc/environment, where units of the CoreOS era read them. The administrator's addresses stay, unless they are stale.</summary>
    private static ImmutableSortedDictionary<string, string> AddressVariables(IPAddress address, IPAddress? previous)
    {
        string known = VariableLines.Read("/etc/environment");
        return new MachineAddresses(Find, [address, .. LocalAddress.All()]).Insert("$private_ipv4 $public_ipv4").Variables;

        string? Find(string name) => VariableLines.Get(known, name) is { } text ? text == previous?.ToString() ? address.ToString() : text : null;
    }

    /// <summary>
    /// Waits until this member counts for the quorum. Then it tells the cluster its address, because the store listened only on the loopback interface before the
    /// first setup.
    /// </summary>
    private static async Task BecomeVoterAsync(AppletContext context, ClusterDirectory cluster, ClusterMember member, CancellationToken cancel)
    {
        using var http = new EtcdHttpClient(new EtcdClientOptions { Endpoints = [member.RootSocket], EndpointTimeout = _patience });
        using var self = JsonDocument.Parse((await http.SendAsync(new(HttpMethod.Get, "/v2/stats/self"), cancel)).Body);
        string id = self.RootElement.GetProperty("id"u8).GetString() ?? "";
        long begun = context.Time.GetTimestamp();
        while (!(await new MembersApi(http).ListVotersAsync(cancel)).Any(voter => voter.IdText == id))
        {
            if (context.Time.GetElapsedTime(begun) > _patience)
            {
                throw new SetupException($"etcd has not caught up with the cluster after {_patience.TotalSeconds} s: see 'journalctl -u etcd', then run this command again");
            }

            await Task.Delay(_interval, context.Time, cancel);
        }

        await using var port = new JoinPort(member, cluster, NullLogger.Instance, context.Time);
        await port.PublishAddressAsync(id, cancel);
    }

    /// <summary>Waits until fleet lists this machine. From then on, it can run units.</summary>
    private static async Task UntilListedAsync(AppletContext context, string machineId, CancellationToken cancel)
    {
        using var fleet = new FleetApiClient(new($"unix://{InstalledServices.FleetSocket}"));
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(_patience);
        string cause = "the machine is not in its list";
        for (; ; )
        {
            try
            {
                if ((await fleet.ListMachinesAsync(limit.Token)).Any(machine => machine.Id == machineId))
                {
                    return;
                }

                await Task.Delay(_interval, context.Time, limit.Token);
            }
            catch (FleetApiException unavailable)
            {
                cause = unavailable.Message;
                await Task.Delay(_interval, context.Time, cancel);
            }
            catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
            {
                throw new SetupException($"the services were started, but fleet is not ready after {_patience.TotalSeconds} s ({cause}): see 'journalctl -u etcd -u fleet'");
            }
        }
    }
}
