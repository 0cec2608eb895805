using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.FunctionalTests.Benchmarks;

// tests/Coreutil.Benchmarks/page.md describes the method.
public sealed class ReportTests
{
    private const string Rate = "1 member: PUT, 64 connections";

    [Fact]
    public void The_ratio_compares_the_medians_and_the_range_compares_each_round()
    {
        var row = new Row([.. Round(Rate, 90, 10), .. Round(Rate, 20, 40), .. Round(Rate, 30, 20)]);

        Assert.Equal(1.5, row.Ratio);
        Assert.Equal([9, 0.5, 1.5], row.Rounds);
    }

    [Fact]
    public void The_median_of_an_even_number_lies_between_two_values() => Assert.Equal(2.5, Statistics.Median([9, 1, 3, 2]));

    [Theory]
    [InlineData(200, 50, 100)]
    [InlineData(200, 99, 198)]
    [InlineData(10, 99, 10)]
    public void A_percentile_is_the_nearest_rank(int count, int percent, double expected) =>
        Assert.Equal(expected, Statistics.Percentile([.. Enumerable.Range(0, count).Select(number => (double)count - number)], percent));

    [Fact]
    public void The_page_shows_each_figure_once_beside_its_peer()
    {
        var result = new Result("etcd", new("machine", default, "hash"), [.. Round(Rate, 300, 100), .. Round(Rate, 500, 100)]);

        string page = Page.Files("{etcd}\n{fleet-idle}", [result])["performance.md"];

        Assert.Equal(
            """
            | work                          | peer | coreutil | ratio | range  |
            | ---                           | ---  | ---      | ---   | ---    |
            | 1 member: PUT, 64 connections | 100  | 400      | 4     | 3 to 5 |
            This group was not measured.
            """,
            page);
    }

    [Fact]
    public void The_summary_takes_its_figures_from_the_named_rows()
    {
        var result = new Result("etcd", new("machine", default, "hash"), Round(Rate, 300, 100));

        string page = Page.Files($"| writes | {{{Rate}}} |\n| reads | {{GET}} |", [result])["performance.md"];

        Assert.Equal("| writes | peer | 100 | 300 | 3 |\n| reads | not measured | | | |", page);
    }

    [Fact]
    public void The_summary_can_compare_with_the_second_peer()
    {
        Sample[] samples = [.. Round(Rate, 300, 100), new(Rate, "other", Role.SecondPeer, 600, "")];
        var result = new Result("etcd", new("machine", default, "hash"), samples);

        string page = Page.Files($"| writes | {{second peer: {Rate}}} |", [result])["performance.md"];

        Assert.Equal("| writes | other | 600 | 300 | 0.5 |", page);
    }

    [Fact]
    public void A_group_of_one_round_has_no_range()
    {
        var result = new Result("etcd", new("machine", default, "hash"), Round(Rate, 300, 100));

        string page = Page.Files("{etcd}", [result])["performance.md"];

        Assert.EndsWith($"| {Rate} | 100  | 300      | 3     |", page, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("""{"Requests":1000,"Errors":1,"Seconds":1,"P50":1,"P99":1}""")]
    [InlineData("""{"Requests":0,"Errors":0,"Seconds":1,"P50":0,"P99":0}""")]
    [InlineData("load.lua: syntax error\nRequests/sec: 1000")]
    public void A_load_with_an_error_or_without_answers_has_no_figures(string output) => Assert.Throws<InvalidOperationException>(() => Load.Parse(output));

    private static Sample[] Round(string row, double ours, double peer) =>
        [new(row, "coreutil", Role.Ours, ours, ""), new(row, "peer", Role.Peer, peer, "")];
}
