using Coreutil.Fleetctl.Loading;

namespace Coreutil.Tests.Applets.Unitctl;

public sealed class UnitFileProblemsTests
{
    [Theory]
    [InlineData("${FETCH_DIRECTORY}/app", 0)]
    [InlineData("/missing/node ${FETCH_DIRECTORY}/app", 1)]
    public void Only_a_fetched_program_may_be_missing(string command, int problems)
    {
        string text = $"[Service]\nExecStart={command}\n[X-Fleet]\nFetch=https://example.com/app sha256:{new string('a', 64)}\n";

        Assert.Equal(problems, UnitFileProblems.Find(new(new() { HostName = "h" }), "a.service", "a.service", text).Length);
    }
}
