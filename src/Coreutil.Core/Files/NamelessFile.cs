namespace Coreutil.Core.Files;

/// <summary>A temporary file without a name, so that even a killed process leaves nothing.</summary>
public static class NamelessFile
{
    public static FileStream Create(string directory)
    {
        var file = new FileStream(Path.Join(directory, $"coreutil-{Guid.NewGuid():N}"), new FileStreamOptions
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.ReadWrite,
            BufferSize = 0,
            UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
        });
        File.Delete(file.Name);
        return file;
    }
}
