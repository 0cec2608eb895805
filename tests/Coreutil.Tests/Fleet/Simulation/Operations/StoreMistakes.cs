using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>Makes the planted mistakes that consist of a wrong write to the store. Each one follows a right write.</summary>
internal sealed class StoreMistakes(SimulatedCluster cluster)
{
    public void OnEvent(KeyEvent happened)
    {
        if (cluster.Plan.Mistake != Mistake.None && !happened.IsRemoval)
        {
            _ = FollowAsync(happened.Node.Key, happened.Node.Value ?? "");
        }
    }

    private async Task FollowAsync(string key, string value)
    {
        await cluster.PauseAsync(TimeSpan.FromMilliseconds(1));
        bool isAnnouncement = key.StartsWith(ServiceDesign.Keys, StringComparison.Ordinal);
        var deployment = OpenOperations.DeploymentOf(cluster.Registry);
        switch (cluster.Plan.Mistake)
        {
            case Mistake.LoseAnAnnouncement when isAnnouncement:
            case Mistake.ForgetRepairs when key.EndsWith("/x-repairs", StringComparison.Ordinal):
                cluster.Store.Expire(key);
                break;
            case Mistake.TakeAnAnnouncement when isAnnouncement && value.Contains("m2", StringComparison.Ordinal):
                await WriteAsync(key, value.Replace("m2", "m1", StringComparison.Ordinal));
                break;
            case Mistake.EndARestoreEarly when deployment is { Progress.Phase: OperationPhase.Restoring }:
                var restored = deployment.Progress with { Phase = OperationPhase.Restored };
                string text = JsonSerializer.Serialize(restored, OperationJson.Default.DeployProgress);
                await WriteAsync(cluster.Paths.DeployProgress(deployment.Number), text);
                break;
            case Mistake.DrainStickyUnits:
                foreach (var job in cluster.Registry.Jobs.Values.Where(job => key == cluster.Paths.Drained(job.TargetMachine ?? "")))
                {
                    await WriteAsync(cluster.Paths.Target(job.Name), job.TargetMachine == "m1" ? "m2" : "m1");
                }

                break;
            default:
                break;
        }
    }

    private async Task WriteAsync(string key, string value) => await cluster.Store.SetAsync(key, value, new(), CancellationToken.None);
}
