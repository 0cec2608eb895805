using Coreutil.Core.Files;

namespace Coreutil.Tests.Core.Files;

public sealed class PosixShellTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Only_a_command_that_succeeds_has_an_answer_whichever_descriptor_it_reads(int input)
    {
        Assert.Equal("24 80", PosixShell.TryRun("echo 24 80", input));
        Assert.Null(PosixShell.TryRun("(echo 24 80; exit 1)", input));
    }
}
