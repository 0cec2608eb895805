using Coreutil.Fleet.Jobs;

namespace Coreutil.Tests.Fleet.Jobs;

/// <summary>
/// Stored units keep their hashes and their machines (docs/reference/compatibility.md). The expected values are those of 0.3.0.
/// </summary>
public sealed class XFleetTableTests
{
    [Theory]
    [InlineData("Global=\"true\"", "global")]
    [InlineData("Global=\"true", "")]
    [InlineData("Global='true'", "")]
    [InlineData("Global=\"no\" \"yes\"", "global")]
    [InlineData("Global=true\nGlobal=", "")]
    [InlineData("Global=%i", "global")]
    [InlineData("Once=true\nGlobal=\"true\"", "global job")]
    [InlineData("Once=\"\"true", "job")]
    [InlineData("Once=%i", "job")]
    [InlineData("Sticky=\"true", "sticky")]
    [InlineData("Sticky=\"no\" \"yes\"", "")]
    [InlineData("Sticky=true\nSticky=", "")]
    [InlineData("Sticky=true\nSticky=maybe", "")]
    [InlineData("Memory=2K\nMemory=1K\"", "memory<1024>")]
    [InlineData("MachineID=\"a\" \"b\"\nMachineID=c", "id<a>")]
    [InlineData("MachineID=\nMachineID=a", "id<>")]
    [InlineData("X-ConditionMachineBootID=a\nX-ConditionMachineID=b", "id<b>")]
    [InlineData("MachineOf=a b", "peer<a b>")]
    [InlineData("MachineOf=a\nMachineOf=\nX-ConditionMachineOf=\"%p\"", "peer<> peer<a> peer<web>")]
    [InlineData("Conflicts=\"a b\" \"c\"\nConflicts=", "conflict<a> conflict<b> conflict<c>")]
    [InlineData("Conflicts=\"a\" b", "conflict<\"a\"> conflict<b>")]
    [InlineData("Replaces=\"a b\" \"c\"", "replace<a b> replace<c>")]
    [InlineData("MachineMetadata=\"a=1\" b=2", "")]
    [InlineData("MachineMetadata=a=\"1\"\nMachineMetadata=\nMachineMetadata=\"a=2 3\"", "a<\"1\"> a<2 3>")]
    [InlineData("Credential=a\nCredential=\nCredential=\"b c\" \\\n d", "secret<b> secret<c> secret<d>")]
    public void Odd_quoting_keeps_its_meaning(string lines, string expected)
    {
        var unit = UnitText.ReadRequirements("web@1.service", UnitText.Read($"[X-Fleet]\n{lines}\n"));

        string?[] facts =
        [
            unit.IsGlobal ? "global" : null,
            unit.IsSticky ? "sticky" : null,
            unit.Application.IsJob ? "job" : null,
            unit.Resources.Reserved > 0 ? $"memory<{unit.Resources.Reserved}>" : null,
            unit.MachineId is { } id ? $"id<{id}>" : null,
            .. unit.Peers.Select(name => $"peer<{name}>"),
            .. unit.Conflicts.Select(name => $"conflict<{name}>"),
            .. unit.Replaces.Select(name => $"replace<{name}>"),
            .. unit.Metadata.SelectMany(pair => pair.Value, (pair, value) => $"{pair.Key}<{value}>"),
            .. unit.Application.Credentials.Select(name => $"secret<{name}>"),
        ];
        Assert.Equal(expected, string.Join(' ', facts.OfType<string>()));
    }

    [Fact]
    public void A_unit_is_stored_with_the_quotes_and_names_of_its_author()
    {
        const string Text = "[X-Fleet]\nX-Conflicts=\"a\" b\nOnce=\"true\n";
        const string Hash = "67e09f4fc70b77eaba5cf1bec5b89f3f8a9a53f2";

        Assert.Equal(new StoredUnit(Hash, Text), UnitText.FromOptions("a.service", UnitText.Read(Text)).Unit);
        Assert.Equal(Hash, UnitText.ReadRequirements("a.service", UnitText.Read(Text)).Application.OnceHash);
    }
}
