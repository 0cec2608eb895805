namespace Coreutil.Fleet.Fetching;

/// <summary>The type flags of tar(5) that fleet accepts.</summary>
internal enum TarType
{
    OldFile = '\0',
    File = '0',
    HardLink = '1',
    SymbolicLink = '2',
    Directory = '5',
    ContiguousFile = '7',
    DirectoryList = 'D',
    LongLinkName = 'K',
    LongName = 'L',
    SparseFile = 'S',
    VolumeLabel = 'V',
    GlobalRecords = 'g',
    Records = 'x',
}
