using Coreutil.FunctionalTests.Alerts;
using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Cluster;
using Coreutil.FunctionalTests.Containers;
using Coreutil.FunctionalTests.Documents;
using Coreutil.FunctionalTests.Etcd;
using Coreutil.FunctionalTests.Failover;
using Coreutil.FunctionalTests.Firewall;
using Coreutil.FunctionalTests.Fleet;
using Coreutil.FunctionalTests.Ingress;
using Coreutil.FunctionalTests.Installations;
using Coreutil.FunctionalTests.Laptop;
using Coreutil.FunctionalTests.Operation;
using Coreutil.FunctionalTests.Patroni;
using Coreutil.FunctionalTests.Releases;
using Coreutil.FunctionalTests.Routes;
using Coreutil.FunctionalTests.Shipping;
using Coreutil.FunctionalTests.SmallMachines;
using Coreutil.FunctionalTests.Upgrades;
using Coreutil.FunctionalTests.Users;

namespace Coreutil.FunctionalTests.Running;

/// <summary>
/// The tests that <see cref="TestQueue"/> treats specially. The list affects only the duration of a run, because tests that must not meet
/// also have a lock of their own. The sites of failover take turns because their tests measure pauses.
/// </summary>
internal static class SlowTests
{
    // Each pace has its longest tests first. A line without a method stands for the whole class.
    private static readonly Line[] _lines =
    [
        new(Pace.Long, typeof(GuideTests)),
        new(Pace.Long, typeof(ShopTests)),
        new(Pace.Long, typeof(FailoverTests), Turn: nameof(FailoverSite)),
        new(Pace.Long, typeof(PlannedChangeTests), Turn: nameof(FailoverSite)),
        new(Pace.Long, typeof(SingleDatabaseTests), Turn: nameof(FailoverSite)),
        new(Pace.Long, typeof(SilentPrimaryTests), Turn: nameof(FailoverSite)),
        new(Pace.Long, typeof(DatabaseCheckTests), Turn: nameof(FailoverSite)),
        new(Pace.Long, typeof(RecipeUpdateTests), Turn: nameof(FailoverSite)),
        new(Pace.Long, typeof(ArchiveTests), Turn: nameof(FailoverSite)),
        new(Pace.Long, typeof(MatrixTests), Turn: nameof(FailoverSite)),
        new(Pace.Long, typeof(CalmTests), Turn: nameof(FailoverSite)),
        new(Pace.Long, typeof(RemoteSetupTests)),
        new(Pace.Long, typeof(RentedServerTests)),
        new(Pace.Long, typeof(PreviewTests)),
        new(Pace.Long, typeof(ExampleTests)),
        new(Pace.Long, typeof(FeedsTests)),
        new(Pace.Long, typeof(ContainerUnitTests)),
        new(Pace.Long, typeof(PrivatePortsTests)),
        new(Pace.Long, typeof(UnattendedWorkerTests)),
        new(Pace.Long, typeof(WorkerSetupTests)),
        new(Pace.Long, typeof(CutOffHostTests)),
        new(Pace.Long, typeof(ImportedProjectTests)),
        new(Pace.Long, typeof(ExternalEtcdTests)),
        new(Pace.Long, typeof(ServiceTests)),
        new(Pace.Long, typeof(OverviewTests), Turn: nameof(OverviewTests)),
        new(Pace.Long, typeof(StoryTests), Turn: nameof(NodePorts)),
        new(Pace.Long, typeof(PatroniTests)),
        new(Pace.Long, typeof(SetupTests)),
        new(Pace.Long, typeof(SidekickStoryTests)),
        new(Pace.Long, typeof(BackupTests)),
        new(Pace.Long, typeof(DatabaseBackupTests)),
        new(Pace.Long, typeof(VolumeMoveTests)),
        new(Pace.Long, typeof(HostShippingTests)),
        new(Pace.Long, typeof(OrdinaryProgramTests)),
        new(Pace.Long, typeof(ClusterUpgradeTests)),
        new(Pace.Long, typeof(IngressDifferentialTests)),
        new(Pace.Long, typeof(ImageLayerTests)),
        new(Pace.Long, typeof(LaptopTests)),
        new(Pace.Long, typeof(WireGuardTests)),
        new(Pace.Usual, typeof(MemorySoakTests), Turn: nameof(MemorySoakTests)),
        new(Pace.Usual, typeof(ReleasedClusterTests), Turn: nameof(NodePorts)),
        new(Pace.Usual, typeof(NodeTests), Turn: nameof(NodePorts)),
        new(Pace.Usual, typeof(ReleasedStateTests), nameof(ReleasedStateTests.A_node_keeps_its_keys_its_units_and_its_authority),
            Turn: nameof(NodePorts)),
        new(Pace.Sleeping, typeof(SystemdFleetTests), nameof(SystemdFleetTests.No_outage_disturbs_a_unit)),
        new(Pace.Sleeping, typeof(OperationTests)),
        new(Pace.Sleeping, typeof(AlertTests)),
        new(Pace.Sleeping, typeof(SurgeTests)),
        new(Pace.Sleeping, typeof(InstanceTroubleTests)),
        new(Pace.Sleeping, typeof(CertificateTests)),
        new(Pace.Sleeping, typeof(FaultTests)),
        new(Pace.Sleeping, typeof(ApplicationOnSystemdTests)),
        new(Pace.Sleeping, typeof(ApplicationOnUnitdTests)),
        new(Pace.Sleeping, typeof(WatchTests), nameof(WatchTests.A_slow_reader_is_disconnected_and_counted)),
        new(Pace.Sleeping, typeof(RouteTests)),
        new(Pace.Long, typeof(SiteTests)),
        new(Pace.Sleeping, typeof(Etcd3ClusterTests)),
        new(Pace.Sleeping, typeof(StaticStabilityOnBuiltInEtcdTests)),
        new(Pace.Sleeping, typeof(StaticStabilityOnEtcd3Tests)),
        new(Pace.Sleeping, typeof(RandomUserOnNodesTests)),
        new(Pace.Sleeping, typeof(StuckMemberTests)),
        new(Pace.Sleeping, typeof(ComebackTests)),
    ];

    public static TestNeeds NeedsOf(string className, string method)
    {
        int rank = Array.FindIndex(_lines, line => line.Class.FullName == className && (line.Method is null || line.Method == method));
        return rank < 0 ? new(Pace.Usual, Rank: _lines.Length) : new(_lines[rank].Pace, rank, _lines[rank].Turn);
    }

    private sealed record Line(Pace Pace, Type Class, string? Method = null, string? Turn = null);
}
