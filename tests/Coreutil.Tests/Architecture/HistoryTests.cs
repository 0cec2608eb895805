using System.Reflection;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Architecture;

// docs/internals/data-model.md: the history is only a log, because it forgets. A rule asks the record of the application.
public sealed class HistoryTests
{
    private static readonly string[] _assemblies = ["Cluster", "Fleet", "Fleet.Agent", "Fleet.Control", "Fleet.Model", "Fleetctl"];

    [Fact]
    public void No_rule_reads_a_finished_deployment()
    {
        string[] storing = ["RegistrySnapshot", "RegistryView", "PreviewEvictions", "DeploymentPlanner", "ClusterBackupState"];
        string[] recording = ["AppRecords", "AppResults"];
        string[] showing = ["RegistryOperations", "DeploymentRecords", "StatusReader", "Survey", "RecordedOperations", "ClusterMetrics"];
        string[] rollingBack = ["DeployRequests", "RollbackRules"];
        string[] alerting = ["OperationFaults"];
        string[] cleaning = ["AppHistory", "OwnedFile", "RegistryCare", "RegistrySecrets"];
        var history = typeof(RegistrySnapshot).GetProperty(nameof(RegistrySnapshot.Deployments))!.GetMethod!;

        var readers = _assemblies.SelectMany(name => FolderDependencies.FindCallers(Assembly.Load($"Coreutil.{name}"), history));

        string[] allowed = [.. storing, .. recording, .. showing, .. rollingBack, .. alerting, .. cleaning];
        Assert.Equal(allowed.Order(), readers.Distinct().Order());
    }
}
