using System.Collections.Immutable;
using Coreutil.Applets.CloudInit;
using Coreutil.Applets.Confd;
using Coreutil.Applets.DataTask;
using Coreutil.Applets.Discovery;
using Coreutil.Applets.Etcd;
using Coreutil.Applets.Etcdctl;
using Coreutil.Applets.Etcdctl3;
using Coreutil.Applets.Fleetd;
using Coreutil.Applets.Node;
using Coreutil.Applets.PaasMonitor;
using Coreutil.Applets.Proxy;
using Coreutil.Applets.Setup;
using Coreutil.Applets.Unitctl;
using Coreutil.Core.CommandLine;
using Coreutil.Fleetctl;
using Coreutil.Fleetctl.Ssh;
using Coreutil.Supervisor;

namespace Coreutil;

/// <summary>The list of all applets.</summary>
internal static class AppletTable
{
    public static ImmutableArray<Applet> All { get; } =
    [
        CloudInitApplet.Declaration,
        KeysApplet.Declaration,
        ConfdApplet.Declaration,
        DataTaskApplet.Declaration,
        DiscoveryApplet.Declaration,
        EtcdApplet.Declaration,
        EtcdctlApplet.Declaration,
        Etcdctl3Applet.Declaration,
        FleetdApplet.Declaration,
        FleetctlApplet.Declaration,
        SshAskApplet.Declaration,
        NodeApplet.Declaration,
        PaasMonitorApplet.Declaration,
        ProxyApplet.Declaration,
        SetupApplet.Declaration,
        UnitdApplet.Declaration,
        UnitctlApplet.Declaration,
    ];
}
