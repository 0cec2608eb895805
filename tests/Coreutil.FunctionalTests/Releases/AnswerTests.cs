namespace Coreutil.FunctionalTests.Releases;

/// <summary>A client that works with a release must keep working (tests/releases/README.md).</summary>
public sealed class AnswerTests
{
    [Fact]
    public async Task No_route_or_field_of_a_release_is_lost()
    {
        var tours = await Task.WhenAll(
            Tour.RunAsync(EtcdTour.RunAsync),
            Tour.RunAsync(FleetTour.RunAsync),
            Tour.RunAsync(SmallTours.RunAsync));

        ReleaseLists.AssertNothingIsLost(Published.Root, "answers.txt", tours.SelectMany(entries => entries));
    }

    [Fact]
    public async Task No_metric_of_a_release_is_lost()
    {
        var served = await MetricsTour.RunAsync();

        ReleaseLists.AssertNothingIsLost(Published.Root, "metrics.txt", served.SelectMany(EntriesOf));

        static string[] EntriesOf(ServedMetric metric) =>
        [
            $"metric {metric.Name}",
            $"type {metric.Name} {metric.Type}",
            .. metric.Labels.Select(label => $"label {metric.Name} {label}"),
        ];
    }
}
