using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet.Registry;

// docs/reference/openapi.json, x-trouble-code.
public sealed class TroubleJsonTests
{
    [Theory]
    [InlineData("{}", null)]
    [InlineData("""{"x-trouble":"has not passed its check yet"}""", TroubleCode.CheckPending)]
    [InlineData("""{"x-trouble":"fails its check http://a/: status 500"}""", TroubleCode.CheckFailed)]
    [InlineData("""{"x-trouble":"waits for the start of a.service, which it needs"}""", TroubleCode.WaitsForStart)]
    [InlineData("""{"x-trouble":"is odd"}""", TroubleCode.Other)]
    [InlineData("""{"x-trouble":"is odd","x-trouble-code":"CheckPending"}""", TroubleCode.CheckPending)]
    [InlineData("""{"x-trouble":"has not passed its check yet","x-trouble-code":"OfALaterRelease"}""", TroubleCode.Other)]
    public void The_text_decides_only_for_a_machine_that_publishes_no_code(string json, TroubleCode? code)
    {
        var state = RegistryJson.ReadState("a.service", "m1", json)!;

        Assert.Equal(code, state.TroubleCode);
        Assert.Equal(state, RegistryJson.ReadState("a.service", "m1", RegistryJson.WriteState(state)));
    }
}
