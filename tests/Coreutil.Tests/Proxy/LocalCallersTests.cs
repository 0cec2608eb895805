using System.Net;
using Coreutil.Proxy.Ports;

namespace Coreutil.Tests.Proxy;

// Who may use a port of Connect=. The machine and its networks are made up.
public sealed class LocalCallersTests
{
    private const string Machine = "192.0.2.1";
    private const string Bridge = "198.51.100.1";
    private const string Container = "198.51.100.2";
    private readonly SteppedTime _time = new();
    private readonly List<IPAddress> _bridges = [IPAddress.Parse(Bridge)];

    [Theory]
    [InlineData(Machine, Machine, true)]
    [InlineData(Container, Bridge, true)]
    [InlineData("192.0.2.2", Machine, false)]
    [InlineData("192.0.2.2", null, false)]
    public async Task Only_the_machine_and_its_containers_are_admitted(string caller, string? wayBack, bool isAdmitted) =>
        Assert.Equal(isAdmitted, await AdmitsAsync(CallersBehind(wayBack), caller));

    [Fact]
    public async Task A_removed_bridge_counts_for_ten_seconds_and_a_new_one_at_once()
    {
        var callers = CallersBehind(Bridge);
        Assert.True(await AdmitsAsync(callers, Container));

        _bridges.Clear();
        _time.Advance(TimeSpan.FromSeconds(11));
        Assert.False(await AdmitsAsync(callers, Container));

        _bridges.Add(IPAddress.Parse(Bridge));
        Assert.True(await AdmitsAsync(callers, Container));
    }

    private LocalCallers CallersBehind(string? wayBack) => new(_time)
    {
        FindWayBack = (_, _) => wayBack is null ? null : IPAddress.Parse(wayBack),
        ListAddresses = () => new([IPAddress.Parse(Machine), .. _bridges], [.. _bridges]),
    };

    private Task<bool> AdmitsAsync(LocalCallers callers, string address)
    {
        var admitting = callers.AdmitsAsync(new(IPAddress.Parse(address), 1));
        _time.Advance(TimeSpan.FromMilliseconds(100));
        return admitting.Soon();
    }
}
