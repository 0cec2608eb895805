using Coreutil.Fleetctl.Shells;

namespace Coreutil.Tests.Applets.Fleetctl;

public sealed class MachineCommandsTests
{
    // Upstream fleetctl quotes the arguments in this way. The remote shell removes the quotes.
    [Theory]
    [InlineData("systemctl|status|a b.service", "systemctl \"status\" \"a b.service\"")]
    [InlineData("sudo|journalctl|--unit|a b.service", "sudo journalctl \"--unit\" \"a b.service\"")]
    public void Arguments_of_the_program_are_quoted(string words, string line) => Assert.Equal(line, MachineCommands.LineOf([.. words.Split('|')]));
}
