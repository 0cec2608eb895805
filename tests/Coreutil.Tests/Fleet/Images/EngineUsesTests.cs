using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs;
using static Coreutil.Tests.Fleet.Quadlets.EngineCommands;

namespace Coreutil.Tests.Fleet.Images;

// docs/reference/container-files.md, "Images": what the cleaning must keep.
public sealed class EngineUsesTests
{
    private static readonly TimeSpan _week = TimeSpan.FromDays(7);

    private readonly SteppedTime _time = new();
    private readonly EngineUses _uses;

    public EngineUsesTests() => _uses = new(_time);

    [Theory]
    [InlineData(19, "")]
    [InlineData(20, "container")]
    [InlineData(599, "container")]
    [InlineData(600, "container network")]
    [InlineData((7 * 24 * 3600) - 1, "container network")]
    public void Each_kind_of_thing_stays_for_its_own_time(int seconds, string surplus)
    {
        var present = new EngineContent(["container"], ["web:1"], ["network"]);
        _uses.FindSurplus(present);

        _time.Advance(TimeSpan.FromSeconds(seconds));

        Assert.Equal(surplus, string.Join(' ', _uses.FindSurplus(present).All));
    }

    [Fact]
    public void Only_four_unused_networks_keep_their_addresses()
    {
        var present = new EngineContent([], [], ["a", "b", "c", "d", "e", "f"]);
        Assert.Empty(_uses.FindSurplus(present).All);

        _time.Advance(TimeSpan.FromSeconds(20));

        Assert.Equal(2, _uses.FindSurplus(present).Networks.Length);
    }

    [Fact]
    public void Each_image_keeps_two_versions_of_its_own() =>
            Assert.Empty(_uses.FindSurplus(new([], ["web:2", "web:1", "db:2", "db:1"], [])).All);

    [Fact]
    public void The_things_of_a_unit_begin_to_age_when_it_leaves()
    {
        var unit = SettingsOf("Network=front\nNetwork=back");
        var present = new EngineContent([unit.Container!.Name], [unit.Image!.OwnTag, unit.Container.TagWithCheck], ["front", "back"]);
        _uses.Keep([ApplicationSettings.None, SettingsOf("Image=db\nContainerName=db"), unit]);
        _uses.FindSurplus(present);

        _time.Advance(_week);
        Assert.Empty(_uses.FindSurplus(present).All);

        _uses.Keep([]);
        Assert.Empty(_uses.FindSurplus(present).All);
    }

    [Fact]
    public void A_released_image_stays_if_a_unit_asks_for_it_first()
    {
        var present = new EngineContent([], ["web:1", "db:1"], []);
        _uses.Note(present.Images);

        _uses.Release(present.Images);
        _uses.Note(["db:1"]);

        Assert.Equal(["web:1"], _uses.FindSurplus(present).Images);
    }

    [Fact]
    public void A_name_that_returns_does_not_inherit_its_age()
    {
        var present = new EngineContent(["web"], [], []);
        _uses.FindSurplus(present);
        _uses.FindSurplus(new([], [], []));

        _time.Advance(_week);

        Assert.Empty(_uses.FindSurplus(present).All);
    }

    [Theory]
    [InlineData("front back", true)]
    [InlineData("front", false)]
    public void A_unit_needs_each_of_its_networks(string networks, bool suffices)
    {
        var unit = SettingsOf("Network=front\nNetwork=back");

        Assert.Equal(suffices, new EngineContent([], [unit.Image!.OwnTag], networks.Split(' ')).Suffices(unit));
    }
}
