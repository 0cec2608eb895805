using System.Diagnostics;
using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Cluster.Join;

public sealed class TrialPortsTests
{
    [Fact]
    public async Task The_next_trial_gets_the_ports_although_child_processes_start_meanwhile()
    {
        int port = FreePorts.NextRow(4);
        var member = new ClusterMember { Name = "a", Address = IPAddress.Loopback, Port = port, RootSocket = new("unix:///a") };
        var children = Task.Run(StartChildrenAsync, TestContext.Current.CancellationToken);

        do
        {
            using var ports = new TrialPorts(member, daemonsRun: false);
            Assert.True(ports.HasPeerPort && ports.HasApiPort);
            await Task.Yield();
        }
        while (!children.IsCompleted);

        await children;
    }

    private static async Task StartChildrenAsync()
    {
        for (int count = 0; count < 20; count++)
        {
            using var child = Process.Start("true");
            await child.WaitForExitAsync(TestContext.Current.CancellationToken);
        }
    }
}
