using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Coreutil.Applets.Etcdctl.Commands;
using Coreutil.Cluster.Join;
using Coreutil.Etcd.Server.Import;
using Coreutil.Etcd.Server.V2;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Releases;

/// <summary>Lists all fields of the bodies in which a running program shows some only in a rare state.</summary>
internal static class DeclaredFields
{
    public static IEnumerable<string> List() =>
    [
        .. ListWritten<PublishedState>("state", FleetJson.WriteState),
        .. ListWritten<PlacementReport>("why", FleetJson.WriteReport),
        .. ListWritten<AbsenceReport>("absences", FleetJson.WriteAbsences),
        .. ListWritten<Departure>("departure", (json, departure) => json.WriteRawValue(RegistryJson.WriteDeparture(departure))),
        .. List("operation-request", "", OperationsApiJson.Default.OperationRequest),
        .. List("operation-status", "", OperationsApiJson.Default.OperationStatus),
        .. List("secrets-request", "", OperationsApiJson.Default.SecretsRequest),
        .. List("verdict", "", OperationsApiJson.Default.Verdict),
        .. List("deploy-request", "", OperationsApiJson.Default.DeployRequest),
        .. List("deployment", "", OperationsApiJson.Default.Deployment),
        .. List("deploy-status", "", OperationsApiJson.Default.DeployStatus),
        .. List("move-report", "", OperationsApiJson.Default.MoveReport),
        .. List("stop-limits", "", OperationsApiJson.Default.StopLimits),
        .. List("rebalance-request", "", OperationsApiJson.Default.RebalanceRequest),
        .. List("availability", "", OperationsApiJson.Default.Availability),
        .. List("restart-request", "", OperationsApiJson.Default.RestartRequest),
        .. List("restart", "", OperationsApiJson.Default.Restart),
        .. List("run-report", "", OperationsApiJson.Default.RunReport),
        .. List("data-copy", "", OperationsApiJson.Default.DataCopy),
        .. List("data-notice", "", OperationsApiJson.Default.DataNotice),
        .. List("data-choice", "", OperationsApiJson.Default.DataChoice),
        .. List("data-selection", "", OperationsApiJson.Default.DataSelection),
        .. List("backup-report", "", OperationsApiJson.Default.BackupReport),
        .. List("secret", "", OperationsApiJson.Default.SecretEntry),
        .. List("secret-value", "", OperationsApiJson.Default.SecretValue),
        .. List("secret-receipt", "", OperationsApiJson.Default.SecretReceipt),
        .. List("machine-use", "", OperationsApiJson.Default.MachineUse),
        .. List("former-machine", "", OperationsApiJson.Default.FormerMachine),
        .. List("machine-usage", "", InspectionJson.Default.MachineUsage),
        .. List("exec-request", "", InspectionJson.Default.ExecRequest),
        .. List("alert-request", "", OperationsApiJson.Default.AlertRequest),
        .. List("alert-receipt", "", OperationsApiJson.Default.AlertReceipt),
        .. List("local-view", "", OperationsApiJson.Default.LocalView),
        .. List("overview", "", OverviewJson.Default.ClusterOverview),
        .. List("overview-change", "", OverviewJson.Default.OverviewChange),
        .. List("join-request", "", JoinJson.Default.JoinRequest),
        .. List("join-reply", "", JoinJson.Default.JoinReply),
        .. ListImportReport(),
    ];

    /// <summary>No tour shows this output, because it needs the files of upstream etcd.</summary>
    private static IEnumerable<string> ListImportReport()
    {
        var report = new ImportReport("2.3", 1, new KeyCounts(StoreNode.Root, default), 1, 1, true, ["warning"]);
        var written = FleetJson.One(report, (json, value) =>
        {
            json.WriteStartObject();
            ImportDataCommand.WriteFields(json, value);
            json.WriteEndObject();
        });
        return JsonPaths.Of(written).Select(path => $"field import-data {path}");
    }

    private static IEnumerable<string> ListWritten<T>(string body, Action<Utf8JsonWriter, T> write) =>
        JsonPaths.Of(FleetJson.One(FilledValue.Of<T>(), write)).Select(path => $"field {body} {path}");

    private static List<string> List(string body, string path, JsonTypeInfo type)
    {
        if (type.ElementType is { } element)
        {
            return List(body, $"{path}[]", type.Options.GetTypeInfo(element));
        }

        var entries = new List<string>();
        foreach (var property in type.Properties.Where(property => property.Get is not null))
        {
            var propertyType = Nullable.GetUnderlyingType(property.PropertyType) ?? property.PropertyType;
            entries.Add($"field {body} {path}.{property.Name}");
            entries.AddRange(List(body, $"{path}.{property.Name}", type.Options.GetTypeInfo(propertyType)));
        }

        return entries;
    }
}
