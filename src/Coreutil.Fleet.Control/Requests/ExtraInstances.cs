using System.Collections.Immutable;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Requests;

/// <summary>Refuses a deployment or a drain whose extra instances the rules of admission would not allow.</summary>
internal static class ExtraInstances
{
    public static void AdmitForDeployment(ImmutableArray<string> extras, DeployScope scope)
    {
        var proposal = scope.Proposal;
        var after = proposal.Before with { Jobs = proposal.UnitsAfter };
        foreach (string name in extras)
        {
            Admit(name, proposal.Changed.First(job => job.Service == Instance.ServiceOf(name)), after, "deploy");
        }
    }

    public static void AdmitForMove(Move move, ClusterState state, RegistrySnapshot snapshot)
    {
        if (MoveSurge.IsDemanded(move, state) && MoveSurge.AddTo(move, state).Extra is { } name)
        {
            Admit(name, state.Jobs[move.Units[0]], snapshot, "drain");
        }
    }

    /// <param name="model">The unit whose file the extra instance gets.</param>
    private static void Admit(string name, Job model, RegistrySnapshot snapshot, string command)
    {
        var extra = Job.Planned(name, model.Unit, TargetState.Launched) with { App = model.App };
        if (AdmissionRules.Judge(new(snapshot, [extra])) is { Refusal: { } refusal } verdict)
        {
            string reason = $"{model.Service} cannot have an extra instance: {refusal}, or {command} without --surge";
            ThrowIfRefused(reason, verdict.Code ?? ErrorCode.Conflict);
        }
    }
}
