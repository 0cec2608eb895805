using System.CommandLine;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Removal;
using Coreutil.Cluster.Rolling;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Uploads;
using Coreutil.Fleetctl.Data;
using Coreutil.Fleetctl.Operations;
using Coreutil.Fleetctl.Setup.Options;

namespace Coreutil.Applets.Membership;

/// <summary>Drains a machine, removes it from the cluster, and says what is left to do.</summary>
internal sealed class RemoveCommand(AppletContext context, ClusterPlace place, bool isForced, CancellationToken cancel)
{
    /// <summary>
    /// A drain moves one unit at a time and waits until it is healthy. So a higher limit changes only that instances which are down anyway
    /// do not hold it back. The last healthy instance of such a service stops only with --force.
    /// </summary>
    private StopLimits Limits => StopLimits.Default with { MaxUnavailable = 1000, KeepsLastInstance = !isForced };

    private bool MovesData { get; init; }

    private bool AcceptsMissing { get; init; }

    public static Command Create(AppletContext context, string applet, Func<ParseResult, ClusterPlace> findPlace)
    {
        var machine = new Argument<string>("MACHINE") { Description = "the address, host name or ID of the machine" };
        var (force, yes) = (CreateForce(), CreateYes());
        var now = new Option<bool>("--now") { Description = "revoke the machine without a drain, as after a break-in" };
        var data = new Option<bool>("--with-data") { Description = "also move units that have Backup=, together with their data" };
        var missing = SetupOptions.CreateAcceptMissing();
        var command = new Command("remove", "drain a machine, remove it, and revoke its machine key")
        {
            machine, force, now, yes, data, missing,
        };
        command.SetAction((parsed, cancel) => ClusterCommand.TryAsync(context, applet, () => RunAsync(parsed, cancel), cancel));
        return command;

        Task RunAsync(ParseResult parsed, CancellationToken cancel)
        {
            if (parsed.GetValue(data) && parsed.GetValue(now))
            {
                throw new WrongOptionException("--now moves nothing, so it cannot be used with --with-data");
            }

            var removal = new RemoveCommand(context, findPlace(parsed), parsed.GetValue(force), cancel)
            {
                MovesData = parsed.GetValue(data),
                AcceptsMissing = parsed.GetValue(missing),
            };
            bool asks = context.IsInputTerminal && !parsed.GetValue(yes);
            return removal.RemoveAsync(parsed.GetRequiredValue(machine), drains: !parsed.GetValue(now), asks);
        }
    }

    public static Option<bool> CreateForce() =>
        new("--force") { Description = "continue even if the machine has sticky units or data, or the drain fails" };

    public static Option<bool> CreateYes() => new("--yes", "-y") { Description = "do not ask, even on a terminal" };

    internal async Task RemoveAsync(string text, bool drains, bool asks)
    {
        using var store = new ClusterStore(place.Files, place.StoreSocket, context.Time);
        if (store.Own.IsWorker)
        {
            throw new JoinException("this machine is a worker, and only members can remove a machine: run this command on a member");
        }

        var (machine, warnings) = await PlanAsync(store, text, MovesData);
        foreach (string warning in warnings)
        {
            Report($"warning: {warning}");
        }

        await NameTokensAsync(store, machine);
        if (asks)
        {
            await ConfirmAsync(context, machine.Label, cancel);
        }

        using var fleet = new FleetApiClient(place.FleetSocket);
        if (MovesData)
        {
            await DataEvacuation.RunAsync(fleet, context, [machine.Id], isDryRun: false, cancel);
            foreach (string warning in (await PlanAsync(store, machine.Id)).Warnings.Except(warnings))
            {
                Report($"warning: {warning}");
            }
        }

        var removal = new MachineRemoval(place, store, fleet, Report, context.Progress, context.Time);
        await using var pass = GatePass.For(store, place.Applet, machine.Id, Report, context.Time);
        bool isAlive = drains && await removal.IsAliveAsync(machine, cancel);

        // A dead machine takes nothing down, and its removal may be what the holder of the turn waits for.
        if (isAlive || (drains && machine.Member is { Report.IsHealthy: true }))
        {
            await EnterGateAsync(pass, store, machine);
        }

        if (isAlive)
        {
            await KeepUploadsAsync(store, fleet, machine);
            await DrainAsync(fleet, machine);

            // A drain takes time, and can be undone. Another member may have failed meanwhile.
            await PlanAsync(store, machine.Id);
            if (!isForced)
            {
                await pass.RecordAsync(DowntimeCause.Removal, cancel);
            }

            await removal.DismissAsync(machine, cancel);
        }
        else if (machine.Host is not { State: not HostState.Present })
        {
            Report($"if {machine.Label} is switched on, its units stop only when its fleetd runs and reaches a member");
        }

        string[] secrets = await removal.FinishAsync(machine, cancel);

        // The removal cannot be undone, so an outage fails the next command that takes a machine down.
        if (isAlive && !isForced && await pass.AwaitRecoveryAsync("add --accept-missing to the next command", cancel) is { } missing)
        {
            Report($"warning: {missing}");
        }

        await ConcludeAsync(machine, secrets);
    }

    private async Task EnterGateAsync(GatePass pass, ClusterStore store, ListedMachine machine)
    {
        await pass.TakeTurnAsync($"the removal of {machine.Label}", cancel);
        await PlanAsync(store, machine.Id);
        if (AcceptsMissing)
        {
            await pass.AcceptMissingAsync(cancel);
        }

        if (!isForced)
        {
            await pass.AdmitAsync($"run 'coreutil {place.Applet} remove --accept-missing {machine.Id}' on {store.Own.Address}", cancel);
        }
    }

    private async Task<RemovalPlan> PlanAsync(ClusterStore store, string text, bool movesData = false) =>
        RemovalPlan.Make(await ClusterFacts.ReadAsync(store, place.Applet, cancel), text, store.Own, isForced, place.Applet, movesData);

    /// <summary>It names every valid token, because the machine's user-data or an intruder may have any of them.</summary>
    private async Task NameTokensAsync(ClusterStore store, ListedMachine machine)
    {
        var roster = await store.Roster.ReadAsync(cancel);
        foreach (var token in roster.TokensAt(context.Time.GetUtcNow()))
        {
            Report($"note: the token {token.Id} still admits workers: "
                + $"if {machine.Label} may know it and must stay out, run 'coreutil {place.Applet} token revoke {token.Id}'");
        }
    }

    /// <exception cref="JoinException">The user has not agreed.</exception>
    internal static async Task ConfirmAsync(AppletContext context, string machine, CancellationToken cancel)
    {
        context.Error.Write($"Remove {machine} from the cluster, and revoke its key? [y/N] ");

        // A terminal's reader ignores the token.
        string? answer = await Task.Run(context.In.ReadLine, cancel).WaitAsync(cancel);
        if (answer?.Trim().ToUpperInvariant() is not ("Y" or "YES"))
        {
            throw new JoinException("nothing was changed");
        }
    }

    /// <summary>Members that have just joined may not have caught up, so the one that leaves could have the last copy.</summary>
    private async Task KeepUploadsAsync(ClusterStore store, FleetApiClient fleet, ListedMachine machine)
    {
        using var step = context.Progress?.Begin(() => "Checking this member's copies of the uploads");
        foreach (string sum in machine.Host is { IsWorker: false } ? await store.ListUploadsAsync(cancel) : [])
        {
            try
            {
                await fleet.KeepFileAsync(sum, cancel);
            }
            catch (UploadException failure) when (isForced)
            {
                Report($"warning: this member lacks the upload sha256:{sum}: {failure.Message}");
            }
            catch (UploadException failure)
            {
                throw new JoinException(
                    $"{machine.Label} stays in the cluster, because this member lacks the upload sha256:{sum}: {failure.Message}; "
                    + "remove the cause and run this command again, or add --force",
                    failure);
            }
        }
    }

    private async Task DrainAsync(FleetApiClient fleet, ListedMachine machine)
    {
        try
        {
            var status = await new MoveRun(fleet, context, await fleet.ListMachinesAsync(cancel), Limits, cancel).DrainAsync([machine.Id]);
            foreach (var stay in status.Steps.Where(step => step.Action == StepAction.Skip))
            {
                Report($"warning: {stay.Unit} does not move, and stops with the machine: {stay.Note}");
            }
        }
        catch (FleetApiException halted) when (isForced)
        {
            Report($"warning: the drain has failed: {halted.Message}");
        }
        catch (FleetApiException halted)
        {
            throw new JoinException(
                $"{machine.Label} stays in the cluster, because its drain has failed: {halted.Message}; "
                + $"remove the cause and run this command again, add --force, or go back with {Hint.Of("undrain", machine.Id)}",
                halted);
        }
    }

    private async Task ConcludeAsync(ListedMachine machine, string[] secrets)
    {
        await context.Out.WriteLineAsync($"Removed {machine.Label}, and revoked its key.");
        if (secrets.Length > 0)
        {
            await context.Out.WriteLineAsync(
                $"It may know these secrets, so change them with 'fleetctl secret set': {string.Join(", ", secrets)}");
        }

        if (secrets.Any(name => name.StartsWith("acme-", StringComparison.Ordinal)))
        {
            await context.Out.WriteLineAsync("The ingress replaces acme-account and each acme-cert.HOST after 'fleetctl secret rm'.");
        }

        if (place.Files.Etcd is { } etcd)
        {
            await context.Out.WriteLineAsync(
                $"For {etcd.Urls} it had {machine.Host?.EtcdCredentials ?? etcd.DescribeCredentials()}. Unless you have done so, shut "
                + "it out there, give new credentials to 'coreutil setup' on each machine that shares them, and run this command again.");
        }
    }

    private void Report(string step) => context.Error.WriteLine($"{place.Applet}: {step}");
}
