using System.Diagnostics;
using System.Globalization;

namespace Coreutil.FunctionalTests;

/// <summary>Tells build.sh how long the fixture of a test class worked, because xunit counts this time for no test.</summary>
internal sealed class FixtureTime(Type testClass) : IDisposable
{
    private static readonly Lock _file = new();

    private readonly Stopwatch _watch = Stopwatch.StartNew();

    public void Dispose()
    {
        if (Environment.GetEnvironmentVariable("COREUTIL_FIXTURE_TIMES") is not { } path)
        {
            return;
        }

        double seconds = _watch.Elapsed.TotalSeconds;
        lock (_file)
        {
            File.AppendAllText(path, string.Create(CultureInfo.InvariantCulture, $"Fixture {seconds:F1} {testClass}\n"));
        }
    }
}
