using System.Collections.Concurrent;
using System.Diagnostics;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>A single run of confd, and the time from a change to the new file. Each template has its own key in coreutil's etcd.</summary>
internal sealed class Confd(Bench bench, Contender confd, Member store, int templates)
{
    private readonly string _directory = bench.NewPath("confd");

    private string[] Arguments => ["-confdir", _directory, "-backend", "etcd", "-node", store.Url];

    public static void Measure(Bench bench)
    {
        foreach (var confd in bench.Turns(Contender.Find(bench, "confd")))
        {
            using var cluster = new Cluster(bench, Contender.Ours("etcd"));
            new Confd(bench, confd, cluster.Leader, 1).MeasureOneTime();
            foreach (int templates in bench.Scale.Templates)
            {
                new Confd(bench, confd, cluster.Leader, templates).MeasureChanges();
            }
        }

        foreach (var confd in bench.Turns([Contender.Ours("confd")]))
        {
            ConfdGrowth.Measure(bench, confd);
        }
    }

    private static string Key(int template) => $"/templates/{template}/value";

    private string Destination(int template) => $"{_directory}/files/{template}";

    private void Configure(string suffix)
    {
        Array.ForEach(["conf.d", "templates", "files"], name => Directory.CreateDirectory($"{_directory}/{name}"));
        for (int number = 0; number < templates; number++)
        {
            Connection.Put(store, Key(number), "first");
            File.WriteAllText($"{_directory}/templates/{number}.tmpl", $$$"""{{getv "{{{Key(number)}}}"}} {{{suffix}}}""");
            File.WriteAllText($"{_directory}/conf.d/{number}.toml", $"""
                [template]
                src = "{number}.tmpl"
                dest = "{Destination(number)}"
                keys = ["{Key(number)}"]
                """);
        }
    }

    private void MeasureOneTime()
    {
        Configure("");
        Hyperfine.Record(bench, confd, "confd -onetime", [.. Arguments, "-onetime"], prepare: ["rm", "-f", Destination(0)]);
        Bench.Require(IsRendered("first"), $"{confd.Name} -onetime wrote a wrong file");
    }

    private void MeasureChanges()
    {
        // A file that contains the time shows each needless rendering.
        Configure(templates > 1 ? "{{datetime}}" : "");
        using var process = new Child(bench, [.. confd.Command, .. Arguments, "-watch"]);
        string[] files = [.. Enumerable.Range(0, templates).Select(Destination)];
        bench.Until("the first files", process, () => files.All(File.Exists));

        var replacements = new BlockingCollection<long>();
        using var watcher = new FileSystemWatcher($"{_directory}/files", "0") { NotifyFilter = NotifyFilters.FileName };
        WaitUntilIdle(process);
        string[] before = [.. files.Select(File.ReadAllText)];
        watcher.Renamed += (_, _) => replacements.Add(Stopwatch.GetTimestamp());
        watcher.EnableRaisingEvents = true;

        string size = templates == 1 ? "1 template" : $"{templates:N0} templates";
        bench.Record(confd, $"{size}: from a change to the file", bench.Median(number => Change(process, replacements, $"change{number}")), "ms");
        if (templates > 1)
        {
            WaitUntilIdle(process);
            bench.Record(confd, $"{size}: needlessly rendered", files.Select(File.ReadAllText).Zip(before).Skip(1).Count(pair => pair.First != pair.Second), "files");
        }
        else
        {
            bench.Record(confd, $"{size}: the PUT alone", bench.Median(_ => PutUnusedKey(process)), "ms");
        }
    }

    private double Change(Child process, BlockingCollection<long> replacements, string value)
    {
        using var writer = new Connection(store);
        WaitUntilIdle(process);
        long sent = writer.SendPut(Key(0), value);
        long replaced;
        do
        {
            bool isReplaced = replacements.TryTake(out replaced, (int)Bench.Patience.TotalMilliseconds, bench.Cancel);
            Bench.Require(isReplaced, $"{confd.Name} missed a change: {process}");
        }
        while (replaced < sent || !IsRendered(value));
        writer.ExpectSuccess();
        return Stopwatch.GetElapsedTime(sent, replaced).TotalMilliseconds;
    }

    private double PutUnusedKey(Child process)
    {
        using var writer = new Connection(store);
        WaitUntilIdle(process);
        long sent = writer.SendPut("/unused", "value");
        writer.ExpectSuccess();
        return Stopwatch.GetElapsedTime(sent).TotalMilliseconds;
    }

    private bool IsRendered(string value) => File.ReadAllText(Destination(0)).Split(' ')[0] == value;

    /// <summary>Upstream confd misses a change while it renews its watch, and coreutil's confd gathers changes that follow each other closely.</summary>
    private void WaitUntilIdle(Child process) => bench.Until("an idle confd", process, () =>
    {
        double before = process.Usage.CpuSeconds;
        bench.Pause(150);
        return process.Usage.CpuSeconds == before;
    });
}
