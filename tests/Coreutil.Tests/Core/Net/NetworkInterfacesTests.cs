using System.Net.NetworkInformation;
using Coreutil.Core.Net;

namespace Coreutil.Tests.Core.Net;

public sealed class NetworkInterfacesTests
{
    [Fact]
    public void A_list_that_overlaps_a_change_of_the_links_is_repeated()
    {
        int calls = 0;

        var links = NetworkInterfaces.ListWith(() => ++calls < 3 ? throw new ArgumentException("invalid") : NetworkInterfaces.List());

        Assert.Contains(links, link => link.NetworkInterfaceType == NetworkInterfaceType.Loopback);
    }

    [Fact]
    public void A_lasting_failure_reaches_the_caller() =>
        Assert.Throws<ArgumentException>(() => NetworkInterfaces.ListWith(() => throw new ArgumentException("invalid")));
}
