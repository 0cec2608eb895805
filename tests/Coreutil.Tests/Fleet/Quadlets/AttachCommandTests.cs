using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Supplies;
using Coreutil.Units.Files;
using static Coreutil.Tests.Fleet.Quadlets.EngineCommands;

namespace Coreutil.Tests.Fleet.Quadlets;

// src/Coreutil.DockerAttach/README.md.
public sealed class AttachCommandTests
{
    private const string Program = "/my 100% \"${state}\"/docker-attach";

    [Theory]
    [InlineData("", true)]
    [InlineData("Network=front\nNetwork=back", true)]
    [InlineData("PodmanArgs=--init --tmpfs /a -eait", true)]
    [InlineData("PodmanArgs=-t", false)]
    [InlineData("PodmanArgs=--init -Pi", false)]
    [InlineData("PodmanArgs=--attach=stdout", false)]
    public void The_client_stays_only_for_flags_that_need_it_and_fleet_finds_the_container(string lines, bool isReplaced)
    {
        var stored = Stored(lines);
        var supplies = new ContainerSupplies(new(ContainerEngine.Docker, ["/no/docker"]), [], new([], [], null), new("m1", null, true))
        {
            AttachProgram = Program,
        };

        string loaded = LoadedText.Of(stored.Serialise(), SettingsOf(stored), new([], null, "/permit") { Container = supplies });

        var file = new UnitFile([.. UnitFileReader.Read(loaded).Options.Select(placed => placed.Option)]);
        Assert.Equal(isReplaced, ArgumentsOf(loaded).Contains(Program));
        Assert.Equal("systemd-web_1", UnitContainer.Find(Unit, file, new() { HostName = "n1" })?.Name);
    }
}
