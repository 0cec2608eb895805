using Coreutil.Supervisor.Journal;

namespace Coreutil.Tests.Supervisor.Journal;

public sealed class UnitJournalsTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    // Each version of a program may be a unit with its own name.
    [Fact]
    public void The_most_recently_written_journals_are_kept()
    {
        var journals = new UnitJournals(_directory, "boot", new SteppedTime(), most: 10 * 4096);
        for (int version = 1; version <= 100; version++)
        {
            journals.Report($"app-{version}.service", new string('x', 900));
            File.SetLastWriteTimeUtc(Path.Combine(_directory, $"app-{version}.service"), DateTime.UnixEpoch.AddMinutes(version));
            Assert.True(new DirectoryInfo(_directory).EnumerateFiles().Sum(file => file.Length) <= 11_000);
        }

        Assert.Equal(Enumerable.Range(91, 10).Select(version => $"app-{version}.service").Order(), Directory.GetFiles(_directory).Select(Path.GetFileName).Order());
        Assert.Empty(journals.Of("app-1.service").ReadLast(10, JournalFilter.Everything).Lines);

        // A unit whose journal was deleted writes a new one.
        journals.Report("app-1.service", "again");
        Assert.Single(journals.Of("app-1.service").ReadLast(10, JournalFilter.Everything).Lines);
    }

    [Fact]
    public void Journals_that_grow_together_keep_the_limit_without_a_new_file()
    {
        const int Limit = 400_000;
        var journals = new UnitJournals(_directory, "boot", new SteppedTime(), Limit);
        for (int line = 0; line < 1000; line++)
        {
            journals.Report($"app-{line % 6}.service", new string('x', 1000));
            Assert.InRange(new DirectoryInfo(_directory).EnumerateFiles().Sum(file => file.Length), 1, Limit * 103 / 100);
        }
    }

    [Fact]
    public void Only_a_journal_that_somebody_holds_stays_in_memory_after_many_other_names()
    {
        var journals = new UnitJournals(_directory, "boot", new SteppedTime());
        var followed = journals.Of("web.service");
        WeakReference[] runs = [.. Enumerable.Range(0, 3000).Select(number => new WeakReference(journals.Of($"run-{number}.service")))];

        GC.Collect();

        Assert.InRange(runs.Count(run => run.IsAlive), 1, 1100);
        Assert.Same(followed, journals.Of("web.service"));
    }
}
