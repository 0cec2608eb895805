using System.Globalization;

namespace Coreutil.Tests.Shared;

/// <summary>The verbs of build.sh make a test longer or choose its seed through environment variables.</summary>
internal static class TestSetting
{
    public static int Of(string variable, int otherwise) =>
        Environment.GetEnvironmentVariable(variable) is { Length: > 0 } text ? int.Parse(text, CultureInfo.InvariantCulture) : otherwise;
}
