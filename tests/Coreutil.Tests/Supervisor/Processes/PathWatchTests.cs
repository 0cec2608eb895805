using Coreutil.Core.Linux;
using Coreutil.Supervisor.Processes;

namespace Coreutil.Tests.Supervisor.Processes;

// inotify(7).
public sealed class PathWatchTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void Only_changes_of_the_path_and_of_its_parents_are_reported()
    {
        Write("way/there/file");
        using (var watch = new PathWatch($"{_directory}/way/there/file", PathWatch.WritingEnded))
        {
            // Other programs can change the temporary directory while the watch is being made.
            watch.TakeEvents();
            Write("beside");
            Write("way/beside");
            Write("way/there/beside");
            Assert.False(HasEvents(watch));

            Write("way/there/file");
            Assert.True(watch.TakeEvents());

            Directory.Move($"{_directory}/way", $"{_directory}/away");
            Assert.True(HasEvents(watch));
        }

        using (var watch = new PathWatch($"{_directory}/way/there/file", PathWatch.WritingEnded))
        {
            Directory.Move($"{_directory}/away", $"{_directory}/way");
            Assert.False(watch.TakeEvents(), "the return of a parent directory is no event of the path");
        }
    }

    private void Write(string file)
    {
        Directory.CreateDirectory(Path.GetDirectoryName($"{_directory}/{file}")!);
        File.WriteAllText($"{_directory}/{file}", "");
    }

    private static unsafe bool HasEvents(PathWatch watch)
    {
        byte* buffer = stackalloc byte[4096];
        return LibC.Read(watch.Descriptor, buffer, 4096) > 0;
    }
}
