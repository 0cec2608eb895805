using Coreutil.Fleet.Machines;

namespace Coreutil.Tests.Fleet.Stalls;

public sealed class NetworkLinksTests
{
    private readonly NetworkLinks _links = new();

    [Theory]
    [InlineData(LinkState.NoCarrier, true)]
    [InlineData(LinkState.Disabled, true)]
    [InlineData(LinkState.NoCarrier, false)]
    public void A_used_link_is_down_until_it_is_up_again_even_if_its_address_goes_with_the_carrier(LinkState state, bool hasAddress)
    {
        Assert.False(IsDown(LinkState.Up, hasAddress: true));

        Assert.True(IsDown(state, hasAddress));
        Assert.True(IsDown(state, hasAddress));
        Assert.False(IsDown(LinkState.Up, hasAddress: false));
    }

    [Fact]
    public void A_spare_port_is_never_down()
    {
        Assert.False(IsDown(LinkState.NoCarrier, hasAddress: true));
        Assert.False(IsDown(LinkState.Up, hasAddress: false));
        Assert.False(IsDown(LinkState.NoCarrier, hasAddress: false));
    }

    [Theory]
    [InlineData(LinkState.Up)]
    [InlineData(LinkState.Disabled)]
    public void A_link_is_forgotten_if_a_user_takes_its_address(LinkState state)
    {
        IsDown(LinkState.Up, hasAddress: true);

        Assert.False(IsDown(state, hasAddress: false));
        Assert.False(IsDown(LinkState.NoCarrier, hasAddress: false));
    }

    [Fact]
    public void A_link_is_forgotten_with_its_interface()
    {
        IsDown(LinkState.Up, hasAddress: true);

        Assert.Empty(_links.FindDown([]));
        Assert.False(IsDown(LinkState.NoCarrier, hasAddress: true));
    }

    private bool IsDown(LinkState state, bool hasAddress) => _links.FindDown([new("eth1", state, hasAddress)]) is ["eth1"];
}
