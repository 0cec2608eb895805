using System.Collections.Immutable;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Deployments.Planning;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Api;

// Puts each kind of operation before the rules of admission. Each method throws a refusal, and returns the warnings or null.
public sealed partial class RegistryOperations
{
    private static string[]? Enforce(Verdict verdict)
    {
        FleetApiException.ThrowIfRefused(verdict.Refusal);
        return verdict.Warnings.Length == 0 ? null : verdict.Warnings;
    }

    private static string[]? AdmitScale(
        ImmutableArray<OperationStep> steps, Dictionary<string, StoredUnit> files, RegistrySnapshot snapshot)
    {
        var units = steps.ToLookup(step => step.Action, step => step.Unit);
        var request = new AdmissionRequest
        {
            Units = [.. units[StepAction.Launch], .. units[StepAction.Check]],
            Files = [.. files.Select(file => new DeployFile(file.Key, file.Value.Text))],
            DesiredState = TargetState.Launched.ToWireName(),
            Remove = [.. units[StepAction.Destroy]],
        };
        return Enforce(request.Judge(snapshot));
    }

    private static void AdmitExtras(ImmutableArray<string> extras, DeployScope scope)
    {
        var proposal = scope.Proposal;
        var after = proposal.Before with { Jobs = proposal.UnitsAfter };
        foreach (string name in extras)
        {
            AdmitExtra(name, proposal.Changed.First(job => job.Service == Instance.ServiceOf(name)), after, "deploy");
        }
    }

    private static void AdmitExtra(Move move, ClusterState state, RegistrySnapshot snapshot)
    {
        if (MoveSurge.ChooseName(move, state) is { } name)
        {
            AdmitExtra(name, state.Jobs[move.Units[0]], snapshot, "drain");
        }
    }

    /// <param name="model">The unit whose file the extra instance gets.</param>
    private static void AdmitExtra(string name, Job model, RegistrySnapshot snapshot, string command)
    {
        var extra = Job.Planned(name, model.Unit, TargetState.Launched) with { App = model.App };
        if (AdmissionRules.Judge(new(snapshot, [extra])).Refusal is { } refusal)
        {
            throw new FleetApiException($"{model.Service} cannot have an extra instance: {refusal}, or {command} without --surge");
        }
    }
}
