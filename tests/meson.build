# The suite `quick`: the tests of quick.txt, as one Meson test for each file.
quick = {}
quick_files = [] # in order
foreach line : fs.read('quick.txt').split('\n')
  if line != '' and not line.startswith('#')
    file = line.split('::')[0]
    quick_files += file in quick ? [] : [file]
    quick += {file: quick.get(file, []) + [meson.current_source_dir() + '/' + line]}
  endif
endforeach

quick_priority = 100
foreach file : quick_files
  test('quick-' + file.split('/')[0] + fs.stem(file).replace('test_', '-'), find_program(file.split('/')[0] / 'run'), args: quick[file],
       suite: ['lab', 'quick'], env: lab_env, timeout: 3000, depends: lab_tools, priority: quick_priority)
  quick_priority = quick_priority - 1
endforeach
