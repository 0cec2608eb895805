using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Tests.Fleet.Containers;

// The port filter can close a port before the start only if the unit's file names it.
public sealed class UnitPortTests
{
    [Theory]
    [InlineData("-p 81:80", "80", false)]
    [InlineData("-p 81:80 -p 90", "80", false)]
    [InlineData("-p ${PORT}:80", "auto", false)]
    [InlineData("-p 81:80 -p 80", "80", true)]
    [InlineData("-p 81:80 \\\n  --rm -p 80", "80", true)]
    [InlineData("-p 81:80 box httpd -p 80", "80", false)]
    [InlineData("-p 0:80", "80", true)]
    [InlineData("-p 81:80/udp", "80", true)]
    [InlineData("-P", "80", true)]
    public void One_way_without_a_known_port_of_the_machine_is_a_gap(string flags, string port, bool isGap)
    {
        var unit = new StoredUnit("00", $"[Service]\nExecStart=/usr/bin/docker run {flags} web\n[X-Fleet]\nPort={port}\n");

        Assert.Equal(isGap, UnitPort.FindGap(Job.Planned("web.service", unit, TargetState.Launched)) is not null);
    }

    [Theory]
    [InlineData("-p 80 box", true)]
    [InlineData("box httpd -p 80", false)]
    public void A_command_in_a_shell_is_judged_alike(string rest, bool isGap)
    {
        var unit = new StoredUnit("00", $"[Service]\nExecStart=/bin/sh -c 'exec docker run -p 81:80 {rest}'\n[X-Fleet]\nPort=80\n");

        Assert.Equal(isGap, UnitPort.FindGap(Job.Planned("web.service", unit, TargetState.Launched)) is not null);
    }

    [Fact]
    public void Only_the_variable_of_the_port_is_replaced() =>
        Assert.Equal("80 801 $PORTAL $$PORT", UnitPort.Fill("$PORT ${PORT}1 $PORTAL $$PORT", 80));
}
