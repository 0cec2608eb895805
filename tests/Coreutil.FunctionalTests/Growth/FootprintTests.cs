using System.Globalization;
using System.Runtime.InteropServices;

namespace Coreutil.FunctionalTests.Growth;

/// <summary>Each feature adds a little to every process, so only a recorded figure shows the sum.</summary>
public sealed class FootprintTests(ITestOutputHelper output)
{
    private const string Record = "tests/footprint.txt";
    private const double Tolerance = 1.05;

    // The node has its own processes and network. Its memory rises and falls with the collections, so the result is a mean.
    private const string MeasureNode = """
        ip link set lo up
        "$0" node --data-dir "$1" --address 127.0.0.1 >&2 &
        until "$0" fleetctl --endpoint "unix://$1/fleet.sock" list-machines | grep -q 127.0.0.1; do kill -0 $!; sleep 0.2; done
        sleep 30
        files=$(pgrep -x 'coreutil|unitd-guard' | sed 's|.*|/proc/&/status|')
        test $(echo "$files" | wc -l) = 3
        for second in $(seq 120); do cat $files; sleep 1; done | awk '/^RssAnon:/ { kb += $2 } END { printf "%d", kb * 1024 / 120 }'
        kill $!; wait
        """;

    [Fact]
    public void The_binary_keeps_its_size() => Compare("binary", ReadRecord("binary"), new FileInfo(Published.Binary).Length);

    [Fact]
    public async Task An_idle_node_keeps_its_private_memory()
    {
        long recorded = ReadRecord("idle-node");
        using var directory = new TemporaryDirectory();
        string[] command = ["--pid", "--net", "--mount-proc", "--kill-child", "sh", "-ec", MeasureNode, Published.Binary];

        var outcome = await Published.RunAsync("unshare", [.. command, directory["data"]], TimeSpan.FromMinutes(5));

        Compare("idle-node", recorded, long.Parse(outcome.Of("the node"), CultureInfo.InvariantCulture));
    }

    private static long ReadRecord(string name)
    {
        Assert.SkipUnless(TestSetting.Of("COREUTIL_SOAK", 0) == 1, "./build.sh soak --target footprint runs this test");
        Assert.SkipUnless(RuntimeInformation.OSArchitecture == Architecture.X64, "./build.sh soak --target footprint needs x86-64");
        var lines = File.ReadLines(Path.Combine(Published.Root, Record)).Select(line => line.Split(' '));
        return long.Parse(lines.Single(words => words[0] == name)[1], CultureInfo.InvariantCulture);
    }

    private void Compare(string name, long recorded, long measured)
    {
        string result = $"{name} has {measured} bytes, and {Record} records {recorded}";
        output.WriteLine(result);
        Assert.True(measured < recorded * Tolerance, $"{result}: find what has grown, or record the new figure with its reason");
    }
}
