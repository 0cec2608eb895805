using Coreutil.Fleet.Api;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Requests;

namespace Coreutil.Tests.Fleet.Api;

// fleetctl(1), "Machines".
public sealed class MachineDirectoryTests
{
    private static readonly MachineDirectory _directory = MachineDirectory.Of(
        [Present("aa11", "10.0.0.1", "n1"), Present("aa1122", "10.0.0.10", "n10.example.org"), Present("bb33", "fd00::3", "cc")],
        new([new("cc44", "10.0.0.4", null, "n4"), new("dd55", "10.0.0.1", null, "n1")], [])
        {
            Away = [new("ee66", "10.0.0.6", null, "n6")],
            Drained = ["ee66", "ff77"],
        });

    [Theory]
    [InlineData("aa11", "aa11")] // although it begins another ID
    [InlineData("bb", "bb33")]
    [InlineData("bb.../10.0.0.9", "bb33")]
    [InlineData("10.0.0.10", "aa1122")]
    [InlineData("FD00:0::3", "bb33")]
    [InlineData("[fd00::3]", "bb33")]
    [InlineData("N10", "aa1122")]
    [InlineData("n10.example.org", "aa1122")]
    [InlineData("n4", "cc44")]
    [InlineData("10.0.0.6", "ee66")]
    [InlineData("ff", "ff77")]
    public void A_machine_is_found_by_its_ID_address_or_name(string text, string id)
    {
        var match = _directory.Find(text);

        Assert.Equal((id, null), (match.Machine?.Id, match.Refusal));
    }

    [Theory]
    [InlineData("")]
    [InlineData("...")]
    [InlineData("n")]
    [InlineData("10.0.0")]
    [InlineData("n4.example.org")]
    public void A_text_that_fits_no_machine_is_refused(string text) =>
        Assert.Equal($"no machine has the ID, address or name {text}: see 'fleetctl list-machines --all'", _directory.Find(text).Refusal);

    [Theory]
    [InlineData("n1", "aa11 (n1, 10.0.0.1, up), dd55 (n1, 10.0.0.1, lost)")]
    [InlineData("cc", "bb33 (cc, fd00::3, up), cc44 (n4, 10.0.0.4, lost)")]
    public void An_ambiguous_text_is_refused_with_its_candidates(string text, string candidates)
    {
        var match = _directory.Find(text);

        Assert.Null(match.Machine);
        Assert.Equal($"more than one machine has the ID, address or name {text}, so give the whole ID: {candidates}", match.Refusal);
    }

    [Theory]
    [InlineData("n1", Presence.Lost, "dd55")]
    [InlineData("n1", Presence.Present, "aa11")]
    [InlineData("n4", Presence.Present, "cc44")]
    public void A_preference_only_decides_between_matches(string text, Presence preferred, string id) =>
        Assert.Equal(id, _directory.Find(text, machine => machine.Presence == preferred).Machine?.Id);

    private static MachineEntry Present(string id, string address, string name) =>
        new(id, address, MachineState.NoMetadata) { Name = name };
}
