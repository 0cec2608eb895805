using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Portable;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Machines;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Fleetctl.Shells;

/// <summary>Runs commands on a machine like upstream fleetctl does: directly if it is this machine, otherwise with ssh.</summary>
internal sealed class MachineCommands(FleetctlConnection connection, AppletContext context, int? sshPort)
{
    private string? _localId;

    /// <summary>Runs a command on a machine with the streams of this process, and returns its exit code.</summary>
    public async Task<int> RunAsync(string machineId, ImmutableArray<string> command, CancellationToken cancel)
    {
        if (IsLocal(machineId))
        {
            return await LocalCommand.RunAsync(command, cancel);
        }

        var machine = (await connection.Api.ListMachinesAsync(cancel)).FirstOrDefault(machine => machine.Id == machineId);
        if (machine?.PrimaryIp is not { Length: > 0 } address)
        {
            await context.Error.WriteLineAsync($"Error getting machine IP: Machine({machineId}) {(machine is null ? "does not exist" : "has no address")}".AsMemory(), cancel);
            return ExitCode.Failure;
        }

        int code = await connection.Ssh.RunAsync(address, sshPort, isForwardingAgent: false, LineOf(command), cancel);
        if (code == SshClient.OwnFailure)
        {
            context.Error.WriteLine(
                $"Without ssh: let the fleetd of {MachineLegend.ShortId(machineId, isFull: false)} listen where other machines reach it (listen, advertise_api in fleetd(8)).");
        }

        return code;
    }

    private bool IsLocal(string machineId) => !ClientBuild.IsOn && machineId == LocalId;

    private string LocalId => _localId ??= File.Exists(LocalMachine.MachineIdFile) ? File.ReadAllText(LocalMachine.MachineIdFile).Trim() : "";

    /// <summary>Builds the command line for the remote shell. All words after the program are quoted.</summary>
    internal static string LineOf(ImmutableArray<string> command)
    {
        int bare = command[0] == "sudo" ? 2 : 1;
        return string.Join(' ', command.Take(bare).Concat(command.Skip(bare).Select(ShellWord.QuoteLikeUpstream)));
    }

    /// <summary>
    /// Returns the machines for a command on a unit. This is the unit's machine. For a global unit, these are all its machines, or the requested one.
    /// </summary>
    public static async Task<ImmutableArray<string>> FindAsync(IFleetApi api, UnitEntry unit, MachineFilter asked, CancellationToken cancel)
    {
        ImmutableArray<string> all = UnitWaiter.IsGlobal(unit)
            ? [.. (await api.ListStatesAsync(cancel)).Where(state => state.Name == unit.Name).Select(state => state.MachineId)]
            : unit.MachineId is { } one ? [one] : [];
        return [.. all.Where(asked.Selects)];
    }

    public static string Heading(string machineId, IEnumerable<MachineEntry> machines) =>
        string.Create(CultureInfo.InvariantCulture, $"==> {MachineLegend.Of(machineId, machines, isFull: false)} <==");
}
