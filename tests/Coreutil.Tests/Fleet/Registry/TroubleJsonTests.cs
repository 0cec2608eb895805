using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet.Registry;

// docs/reference/openapi.json, x-trouble-code.
public sealed class TroubleJsonTests
{
    [Theory]
    [InlineData("{}", null)]
    [InlineData("""{"x-trouble":"is odd"}""", TroubleCode.Other)]
    [InlineData("""{"x-trouble":"is odd","x-trouble-code":"CheckPending"}""", TroubleCode.CheckPending)]
    [InlineData("""{"x-trouble":"has not passed its check yet","x-trouble-code":"OfALaterRelease"}""", TroubleCode.Other)]
    public void Only_the_code_says_what_a_trouble_is(string json, TroubleCode? code)
    {
        var state = RegistryJson.ReadState("a.service", "m1", json)!;

        Assert.Equal(code, state.TroubleCode);
        Assert.Equal(state, RegistryJson.ReadState("a.service", "m1", RegistryJson.WriteState(state)));
    }
}
