using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Previews;
using Coreutil.Fleet.Previews.Requests;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Reservations.Queue;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Applications.Requests;

/// <summary>Plans a deployment, and begins it unless it is a dry run.</summary>
internal sealed class DeployRequests(OperationContext context)
{
    public async Task<Deployment> DeployAsync(DeployRequest request, CancellationToken cancel)
    {
        ThrowIfRefused(OperationRules.WhyBadPace(request.Pace), ErrorCode.Invalid);
        ThrowIfRefused(OperationRules.WhyTooMany(request.Files.Length), ErrorCode.TooMany);
        bool hasBoth = !request.Files.IsEmpty && request.Secret is not null;
        ThrowIfRefused(hasBoth ? "a deployment changes either files or a secret" : null, ErrorCode.Invalid);
        bool isWordy = request.Message?.Length > DeployPlan.MaxMessage || request.Commit?.Length > DeployPlan.MaxMessage;
        ThrowIfRefused(isWordy ? $"a message or commit may have {DeployPlan.MaxMessage} characters" : null, ErrorCode.Invalid);
        ThrowIfRefused(PreviewRules.WhyMalformed(request), ErrorCode.Invalid);
        var files = new GivenFiles(context);
        var given = await files.ReadAsync(request.Files, cancel);
        await files.ReplicateAsync(request.IsDryRun ? [] : given.Values, cancel);
        await (request.IsDryRun ? Task.CompletedTask : context.Queue.AwaitEarlierAsync(cancel));
        var judge = new DeploymentJudge(context, request, given);
        return await context.PassAsync(request.IsDryRun, Prepare, cancel);

        Change<Deployment> Prepare(RegistrySnapshot snapshot)
        {
            var planner = new DeploymentPlanner(request, given, SecretsOf(request, snapshot), snapshot);
            return new(planner.Intent, CarryOutAsync) { CheckAsync = limit => judge.JudgeAsync(planner, limit) };

            async Task<Deployment> CarryOutAsync(CancellationToken limit)
            {
                if (!request.IsDryRun && DestroyRequests.FindRemoval(request.App, snapshot) is { } removal)
                {
                    throw Busy(removal);
                }

                var judgement = await judge.JudgeAsync(planner, limit);
                return request.IsDryRun ? judgement.Deployment : await WriteAsync(judgement, request.App, snapshot, limit);
            }
        }
    }

    /// <summary>Gives a preview the values that a permanent application has got without it. That does not renew its deadline.</summary>
    public Task DeploySecretsAsync(Preview preview, SecretVersion[] current, CancellationToken cancel)
    {
        var request = new DeployRequest(Files: [], DeployPace.Default) { App = preview.App };
        return context.NewLock().PassAsync(Prepare, cancel);

        Change<Deployment> Prepare(RegistrySnapshot snapshot)
        {
            if (snapshot.FindPreview(preview.App) is not { IsActive: true } || current.Any(one => one != snapshot.CurrentSecret(one.Name)))
            {
                throw Busy(new("a change of the preview or its secrets", Claims.Application(preview.App)));
            }

            var planner = new DeploymentPlanner(request, given: [], current, snapshot);
            return new(planner.Intent, limit =>
            {
                var deployment = planner.Plan(new(), context.Time.GetUtcNow(), context.Requester.Name);
                return new DeploymentWriter(context).BeginAsync(deployment, planner, preview: null, limit);
            });
        }
    }

    /// <summary>After an eviction the command waits, and its next request is judged anew.</summary>
    private async Task<Deployment> WriteAsync(Judgement judgement, string? app, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        if (app is not null)
        {
            await new PreviewRequests(context).EvictAsync(judgement.Evicted, app, snapshot, cancel);
        }

        var (_, planner, deployment, preview) = judgement;
        return await new DeploymentWriter(context).BeginAsync(deployment, planner, preview, cancel);
    }

    /// <summary>Secrets that have changed together go back together.</summary>
    private static SecretVersion[] SecretsOf(DeployRequest request, RegistrySnapshot snapshot)
    {
        var undone = snapshot.Deployments.GetValueOrDefault(request.Undoes ?? 0)?.Plan.AllSecrets ?? [];
        return request.Secret is { } secret ? [.. undone.Select(change => change.From).Prepend(secret).DistinctBy(one => one.Name)] : [];
    }
}
